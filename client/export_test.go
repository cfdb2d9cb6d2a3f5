package client

import (
	"net/http"
	"net/url"
)

// ThroughProxy has bare connections go by a proxy, as if the environment named it.
func ThroughProxy(proxy *url.URL) Option {
	return func(o *options) {
		net, err := newNetwork(o.addrs, nil, security{}, nil)
		if err != nil {
			panic(err)
		}
		net.routes.Proxy = http.ProxyURL(proxy)
		o.transport = net
	}
}
