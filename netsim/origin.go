package netsim

type origin struct {
	client int
	own    uint64
}

// Origin returns the client that dialed the server's connection id, and the client's own ID for it. It
// also works for closed connections, because a paused server reads its last frames late.
func (n *Network) Origin(id uint64) (client int, own uint64) {
	o := n.origins[id]
	return o.client, o.own
}
