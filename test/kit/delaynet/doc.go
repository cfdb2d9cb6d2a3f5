// Package delaynet gives processes on one Linux machine a round-trip time between them. It delays IP
// packets, not bytes in a proxy, so TCP's handshakes and resets take as long as on a real network.
//
// The program moves into a network namespace of its own, which has no route out. There, a TUN device
// reflects every packet that is sent to [Remote]: the packet comes back half an RTT later, with source
// and destination exchanged. So a server that listens on [Local] is one RTT away for anybody who
// dials the same port at Remote.
package delaynet

// The two addresses of the network, from the range that RFC 2544 reserves for benchmarks.
const (
	Local  = "198.18.0.1"
	Remote = "198.18.0.2"
)
