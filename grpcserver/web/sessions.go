package web

import (
	"net"
	"net/http"
	"strings"
	"unicode"

	dlmv1 "dlm/api/dlm/v1"
)

type openIn struct {
	TTL   *span  `json:"ttl" doc:"how long it outlives its last renewal; default: the cluster's"`
	Label string `json:"label" doc:"who this is, for the eyes of operators"`
}

type sessionOut struct {
	Session string `json:"session" doc:"the handle to use it with. Who knows it can do so"`
	HeldMS  int64  `json:"held_ms" doc:"for so many milliseconds from when the caller sent this request the session surely lasts, and with it its locks but for those in lost"`
	Lost    []loss `json:"lost" doc:"locks that were revoked and not released since"`
}

type loss struct {
	Lock   string `json:"lock" doc:"its name"`
	Token  uint64 `json:"token" doc:"of the hold"`
	Reason string `json:"reason" doc:"as in an error"`
	Why    string `json:"why,omitempty" doc:"what the operator has said"`
}

func (h *Handler) openSession(c *call, in *openIn) (*sessionOut, error) {
	s, until, err := h.open(c, in.TTL, in.Label, false)
	if err != nil {
		return nil, err
	}
	out := &sessionOut{Session: s.handle(), Lost: []loss{}}
	out.HeldMS, err = h.left(c, until)
	return out, err
}

type sessionIn struct {
	Session string `json:"session" doc:"the handle"`
}

func (h *Handler) renewSession(c *call, in *sessionIn) (*sessionOut, error) {
	s, err := parseHandle(in.Session)
	if err != nil {
		return nil, err
	}
	m, a, err := h.renew(c, s)
	if err != nil {
		return nil, err
	}
	// The keep-alive says nothing about hold limits. A hold that is revoked after this read still
	// blocks its lock until the earlier of the two deadlines.
	holds, err := h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_ListHolds{ListHolds: &dlmv1.ListHolds{Session: s.id, Expiring: true}}})
	if err != nil {
		return nil, err
	}
	until := leaseOf(m, a.GetSessionDeadline(), 0)
	for _, x := range holds.GetHolds() {
		until = min(until, limitOf(m, x.GetHoldDeadline()))
	}
	if !holds.GetCurrent() || holds.GetMore() {
		until = 0 // the session has ended meanwhile, or some lost holds are not named
	}
	out := &sessionOut{Session: in.Session, Lost: []loss{}}
	for _, l := range holds.GetLosses() {
		out.Lost = append(out.Lost, loss{Lock: l.GetLock(), Token: l.GetToken(), Reason: word(l.GetReason()), Why: l.GetWhy()})
	}
	out.HeldMS, err = h.left(c, until)
	return out, err
}

type empty struct{}

func (h *Handler) closeSession(c *call, in *sessionIn) (*empty, error) {
	s, err := parseHandle(in.Session)
	if err != nil {
		return nil, err
	}
	return &empty{}, h.close(c, s)
}

// labelOf names a caller that has not named itself: its program and where it connects from.
func labelOf(r *http.Request) string {
	const most = 80
	program, _, _ := strings.Cut(r.UserAgent(), " ")
	if strings.HasPrefix(program, "Mozilla/") { // as all say
		program = "browser"
	}
	program = strings.Map(func(c rune) rune {
		if c > unicode.MaxASCII || !unicode.IsPrint(c) {
			return -1
		}
		return c
	}, program)
	from, _, _ := net.SplitHostPort(r.RemoteAddr)
	return strings.TrimSpace(program[:min(len(program), most)] + " " + from)
}
