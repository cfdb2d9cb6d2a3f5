// Package outbox queues frames between the event loop and the connections.
//
// The event loop never blocks on a client: it delivers to a [Peer] and flushes it. A stream has a
// writer goroutine only while a send may block. Frames keep their order and may be merged. A stream
// whose client does not read is ended when it exceeds its share of the [Budget].
package outbox
