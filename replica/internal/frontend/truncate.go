package frontend

import (
	"strings"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// maxAnswerBytes limits a response, leaving space for its frame in the message.
const maxAnswerBytes = dlmv1.MaxMessageBytes - 64<<10

// truncate shortens a response to limit bytes. The lock table's response may be larger: a revoke lists
// every shared holder with its reason, and responses repeat the request's key and strings.
//
// A renewal's response that omits some of the session's lost holds (Losses) must not extend the lease,
// or the client could believe for ever in a hold that it has lost. So it carries no deadline: the
// client acknowledges the losses that it got, and renews again.
func truncate(a *dlmv1.Answer, limit int) *dlmv1.Answer {
	if a.SizeVT() <= limit {
		return a
	}
	text := limit / 16
	b := proto.CloneOf(a)
	b.Key = b.Key[:min(len(b.Key), text)]
	if len(b.Detail) > text {
		b.Detail = strings.ToValidUTF8(b.Detail[:text], "")
	}
	losses := b.Losses
	b.Losses = nil
	space := limit - b.SizeVT() - 16
	n := 0
	for ; n < len(losses); n++ {
		const framing = 6
		space -= losses[n].SizeVT() + framing
		if space < 0 {
			break
		}
	}
	b.Losses = losses[:n]
	if n < len(losses) {
		b.MoreLosses, b.SessionDeadline = true, 0
	}
	return b
}
