package proxy

// SetRewrite has a function change the body of every HTTP request and response, as a [Tap] does on a stream.
func (p *Proxy) SetRewrite(rewrite func(body []byte) []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rewrite = rewrite
}

func (p *Proxy) rewritten(body []byte) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rewrite == nil {
		return body
	}
	return p.rewrite(body)
}
