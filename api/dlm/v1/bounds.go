package dlmv1

// MaxMessageBytes is the maximum size of a message between client and server. It equals the default
// receive limit of gRPC clients. Longer answers are paginated.
const MaxMessageBytes = 4 << 20

// MaxAppendBytes is the maximum size of one append, whatever Limits.append_bytes says. Servers accept
// messages of this size plus the overhead of the rest of the request.
const MaxAppendBytes = 4 << 20
