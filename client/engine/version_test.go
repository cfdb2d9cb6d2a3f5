package engine

import (
	"errors"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

func TestOldestVersionIsThatOfTheLastRelease(t *testing.T) {
	if OldestVersion != core.OldestFollowed {
		t.Errorf("the engine needs format %d, but a leader of the last release may write %d", OldestVersion, core.OldestFollowed)
	}
}

// announceVersion sends a hello on the latest connection.
func (s *script) announceVersion(version uint64) {
	s.receive(&dlmv1.ServerFrame{Hello: &dlmv1.Hello{ClusterId: []byte("one"), Window: 64, BatchVersion: version}})
}

// linkToVersion connects to a cluster, and returns the only request that the engine sends.
func (s *script) linkToVersion(version uint64) *dlmv1.Request {
	s.t.Helper()
	s.dialed()
	s.e.Connected(s.now, s.conn)
	s.announceVersion(version)
	r := s.requests()
	if len(r) != 1 {
		s.t.Fatalf("got %v, want one request", r)
	}
	return r[0]
}

func (s *script) grantOpen(open *dlmv1.Request, session uint64) {
	s.answer(&dlmv1.Answer{
		Key: open.GetOpen().GetKey(), Session: session, Instance: 1, Index: session, Stamp: stampAt(0),
		NextSequence: 1, SessionDeadline: stampAt(10 * time.Second), TtlNanos: uint64(10 * time.Second),
	})
}

// wantSecondOpen returns the open that follows the Close of a session, while its call goes on.
func (s *script) wantSecondOpen(session uint64) *dlmv1.Request {
	s.t.Helper()
	r := s.requests()
	if len(r) != 2 || r[0].GetClose() == nil || r[0].GetSession() != session || r[1].GetOpen() == nil {
		s.t.Fatalf("got %v, want a close of %d and an open", r, session)
	}
	if len(s.fx.Done) > 0 {
		s.t.Fatalf("the call has ended: %+v", s.fx.Done)
	}
	return r[1]
}

// nameInstance answers a takeover that names no instance.
func (s *script) nameInstance(attach *dlmv1.Request) {
	s.t.Helper()
	if attach.GetAttach() == nil || attach.GetAttach().GetReplaces() != 0 {
		s.t.Fatalf("got %v, want an attach that fences nobody", attach)
	}
	s.answer(&dlmv1.Answer{
		Key: attach.GetAttach().GetKey(), Session: 7, Instance: 3, Index: 4, Stamp: stampAt(0),
		Reason: dlmv1.Reason_REASON_INSTANCE_FENCED,
	})
}

func (s *script) wantTooOld() {
	s.t.Helper()
	d := s.fx.Done
	if len(d) != 1 || !errors.Is(d[0].Err, ErrUnsupported) || !strings.Contains(d[0].Err.Error(), "upgrade all servers") {
		s.t.Errorf("got %+v, want the call to fail with advice", d)
	}
}

func TestOldestVersionGetsASession(t *testing.T) {
	s := newScript(t, Config{})
	s.e.OpenSession(s.now, 0, SessionOptions{})
	s.grantOpen(s.linkToVersion(OldestVersion), 7)
	if d := s.flush().Done; len(d) != 1 || d[0].Err != nil {
		t.Errorf("got %+v, want a session", d)
	}
}

func TestOldClusterGetsNoSession(t *testing.T) {
	s := newScript(t, Config{})
	s.e.OpenSession(s.now, 0, SessionOptions{})
	s.grantOpen(s.linkToVersion(OldestVersion-1), 7)
	s.grantOpen(s.wantSecondOpen(7), 8)
	if r := s.requests(); len(r) != 1 || r[0].GetClose() == nil || r[0].GetSession() != 8 {
		t.Errorf("got %v, want a close of the second session", r)
	}
	s.wantTooOld()
}

// The open is the first entry in the new format, and the hello follows its answer.
func TestIdleUpgradedClusterGetsASession(t *testing.T) {
	s := newScript(t, Config{})
	s.e.OpenSession(s.now, 0, SessionOptions{})
	s.grantOpen(s.linkToVersion(OldestVersion-1), 7)
	second := s.wantSecondOpen(7)
	s.announceVersion(core.NewestVersion)
	s.grantOpen(second, 8)
	if d := s.flush().Done; len(d) != 1 || d[0].Err != nil || d[0].Session != 8 {
		t.Errorf("got %+v, want the second session", d)
	}
}

func TestTakeoverInOldClusterFencesNobody(t *testing.T) {
	s := newScript(t, Config{})
	s.e.AttachSession(s.now, 0, 7, SessionOptions{})
	s.nameInstance(s.linkToVersion(OldestVersion - 1))
	s.nameInstance(s.requests()[0])
	s.wantNoRequests()
	s.wantTooOld()
}

func TestTakeoverInIdleUpgradedCluster(t *testing.T) {
	s := newScript(t, Config{})
	s.e.AttachSession(s.now, 0, 7, SessionOptions{})
	s.nameInstance(s.linkToVersion(OldestVersion - 1))
	s.announceVersion(core.NewestVersion)
	s.nameInstance(s.requests()[0])
	if r := s.requests(); len(r) != 1 || r[0].GetAttach().GetReplaces() != 3 {
		t.Errorf("got %v, want the takeover of instance 3", r)
	}
}

func TestRefuseNamedPoolNeedsVersion11(t *testing.T) {
	for version, want := range map[uint64]bool{core.Version10: false, core.Version11: true} {
		for _, also := range [][]string{nil, {"b"}} {
			s := newScript(t, Config{})
			s.e.OpenSession(s.now, 0, SessionOptions{})
			s.grantOpen(s.linkToVersion(version), 7)
			s.flush()
			s.e.Lock(s.now, 0, 7, &dlmv1.Acquire{Lock: "a", Also: also, RefuseNamedPool: true})
			if r := s.requests(); len(r) != 1 || r[0].GetAcquire().GetRefuseNamedPool() != want {
				t.Errorf("version %d: the engine sends %v", version, r)
			}
		}
	}
}
