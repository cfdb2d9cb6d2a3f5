package frontend

import (
	"strings"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// answerBytes is the most that an answer to a request takes: its frame needs some room in a message too.
const answerBytes = dlmv1.MaxMessageBytes - 64<<10

// bounded is an answer as it may be sent, in at most so many bytes. What the core records of an operation may be larger: a lock has tens of
// thousands of shared holders, and a revoke names them all, each with its reason; keys and texts of requests are repeated.
//
// The answer to a renewal that does not name all losses must not prolong a lease, or its client could believe for ever in a hold that it was
// never told of. So it carries no deadline: the client confirms what it was told, and asks again.
func bounded(a *dlmv1.Answer, most int) *dlmv1.Answer {
	if a.SizeVT() <= most {
		return a
	}
	text := most / 16
	b := proto.CloneOf(a)
	b.Key = b.Key[:min(len(b.Key), text)]
	if len(b.Detail) > text {
		b.Detail = strings.ToValidUTF8(b.Detail[:text], "")
	}
	losses := b.Losses
	b.Losses = nil
	room := most - b.SizeVT() - 16
	n := 0
	for ; n < len(losses); n++ {
		const framing = 6
		if room -= losses[n].SizeVT() + framing; room < 0 {
			break
		}
	}
	if b.Losses = losses[:n]; n < len(losses) {
		b.MoreLosses, b.SessionDeadline = true, 0
	}
	return b
}
