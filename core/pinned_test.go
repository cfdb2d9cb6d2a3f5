package core

import (
	"fmt"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/kit/acquirefields"
)

func TestPinnedSession(t *testing.T) {
	const own, watchdog, other = dlmv1.PinnedKey + "process1", dlmv1.PinnedKey + "process2", "any other key 16"
	const refused = dlmv1.Reason_REASON_INVALID
	for name, c := range map[string]struct {
		opened, attaches string
		version          uint64
		revoked          bool
		want             dlmv1.Reason
	}{
		"another process":       {own, other, Version11, false, refused},
		"after a revocation":    {own, other, Version11, true, refused},
		"its own reconnect":     {own, own, Version11, false, ok},
		"its watchdog":          {own, watchdog, Version11, false, ok},
		"in an older cluster":   {own, other, Version10, false, ok},
		"an ordinary session":   {"an ordinary one.", other, Version11, false, ok},
		"a pin adds no session": {"an ordinary one.", watchdog, Version11, false, ok},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTable(t)
			session := x.one(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: []byte(c.opened)}}}).GetSession()
			if c.revoked {
				x.want(x.do(x.open(2), &dlmv1.RevokeSession{Session: session}), ok)
			}
			restored, err := Restore(x.c.Snapshot())
			if err != nil {
				t.Fatal(err)
			}
			attach := &dlmv1.Request_Attach{Attach: &dlmv1.Attach{Key: []byte(c.attaches), Replaces: 1}}
			batch := &dlmv1.Batch{Version: c.version, Requests: []*dlmv1.Request{{Session: session, Op: attach}}}
			a := restored.Replay(x.index+1, batch).Answers[0]
			x.want(a, c.want)
			if c.want == refused && (a.GetNextSequence() != 0 || !strings.Contains(a.GetDetail(), "dlm revoke --session")) {
				t.Errorf("the refusal is %v", a)
			}
		})
	}
}

func TestRefuseNamedPool(t *testing.T) {
	x := newTable(t)
	s := x.open(1)
	x.want(x.do(s, acquirefields.DefinePool()), ok)
	x.want(x.do(s, &dlmv1.ChangePool{Pool: "numbered", Kind: dlmv1.ChangePool_KIND_SET_SIZE, Size: 2}), ok)
	const named, refused = acquirefields.Lock, dlmv1.Reason_REASON_OTHER_PERMITS
	x.want(x.do(s, &dlmv1.Acquire{Lock: named, RefuseNamedPool: true}), refused)
	x.want(x.do(s, &dlmv1.Acquire{Lock: "plain", Also: []string{named}, RefuseNamedPool: true}), refused)
	x.want(x.do(s, &dlmv1.Acquire{Lock: "plain", Also: []string{"numbered"}, RefuseNamedPool: true}), ok)
	x.want(x.do(s, &dlmv1.Acquire{Lock: named}), ok)
}

// The advised command must work with the permission to revoke only the session's lock.
func TestPinnedSessionAdvisesRevokingItsHold(t *testing.T) {
	for lock, advice := range map[string]string{
		"phones": "phones --token %d",
		"a;b":    "'a;b' --token %d",
		"-x":     "--token %d -- -x",
	} {
		x := newTable(t)
		open := &dlmv1.Open{Key: []byte(dlmv1.PinnedKey + "process1")}
		session := x.one(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: open}}).GetSession()
		x.inst[session] = 1
		token := x.do(session, exclusive(lock)).GetToken()
		wantAdvice := func(command string) {
			t.Helper()
			attach := &dlmv1.Request_Attach{Attach: &dlmv1.Attach{Key: []byte("any other key 16"), Replaces: 1}}
			got := x.one(&dlmv1.Request{Session: session, Op: attach}).GetDetail()
			if want := command + fmt.Sprintf(advice, token); !strings.HasSuffix(got, want) {
				t.Errorf("got %q, want the end %q", got, want)
			}
		}
		wantAdvice("run: dlm revoke ")
		x.want(x.do(x.open(2), &dlmv1.Revoke{Lock: lock, Token: token}), ok)
		wantAdvice("has stopped, then run: dlm revoke --now ")
	}
}
