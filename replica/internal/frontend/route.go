package frontend

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// Route sends the responses and notices of an applied batch to their connections, and wakes
// watches.
func (f *Frontend) Route(asked Proposal, out core.Output) {
	for _, a := range out.Answers {
		if p := f.requests.answered(a); p != nil {
			f.deliver(p, a)
			continue
		}
		id := seqID{a.GetSession(), a.GetSequence()}
		for _, c := range f.queued.conns(id) {
			f.conns.answer(c, a)
		}
		f.queued.remove(id)
	}
	for _, p := range asked.requests {
		// A request without a response has entered its lock's queue.
		if p.state == logged {
			f.enqueued(p)
		}
	}
	for _, m := range out.Notices {
		f.routeNotice(m)
	}
	f.noteChanges(out.Events)
}

// answered finds and removes the request that the answer is for.
func (t *requestTable) answered(a *dlmv1.Answer) *pending {
	id := identity{session: a.GetSession(), sequence: a.GetSequence()}
	if id.sequence == 0 {
		// The response to an open names the new session, which the request could not.
		id = identity{session: a.GetSession(), key: string(a.GetKey())}
		if p := t.find(id); p == nil || p.state == waiting {
			id.session = 0
		}
	}
	p := t.find(id)
	if p == nil || p.state == waiting {
		return nil
	}
	if p.req.GetAppend() != nil {
		t.appendBytes -= p.size
		if t.appendBytes < 0 {
			panic(broken("applied an append of %d bytes, which is %d more than were pending", p.size, -t.appendBytes))
		}
	}
	if p.newFile {
		t.newFiles--
	}
	t.remove(p)
	return p
}

func (f *Frontend) deliver(p *pending, a *dlmv1.Answer) {
	for _, c := range p.conns {
		f.conns.answer(c, a)
	}
	isLive := func(c uint64) bool { return f.conns.live[c] != nil }
	if a.GetReason() == dlmv1.Reason_REASON_DENIED && !slices.ContainsFunc(p.conns, isLive) {
		// A client must not escape the audit log by disconnecting.
		f.conns.denials = append(f.conns.denials, Denial{p.principal, a.GetDetail()})
	}
	if len(p.conns) > 0 {
		f.bindIfOpened(p.conns[len(p.conns)-1], p.req, a)
	}
	if p.req.GetClose() != nil {
		delete(f.conns.bound, a.GetSession())
	}
}

// bindIfOpened makes the connection that opened or attached a session the one for its notices.
func (f *Frontend) bindIfOpened(id uint64, r *dlmv1.Request, a *dlmv1.Answer) {
	if a.GetReason() == dlmv1.Reason_REASON_OK && (r.GetOpen() != nil || r.GetAttach() != nil) {
		f.conns.bind(a.GetSession(), id)
	}
}

func (f *Frontend) routeNotice(m *dlmv1.Notice) {
	if m.GetKind() == dlmv1.Notice_KIND_QUEUED {
		for _, c := range f.queued.conns(seqID{m.GetSession(), m.GetSequence()}) {
			f.conns.notice(c, m)
		}
		return
	}
	f.conns.notice(f.conns.bound[m.GetSession()], m)
	if m.GetKind() == dlmv1.Notice_KIND_SESSION_LOST {
		delete(f.conns.bound, m.GetSession())
	}
}
