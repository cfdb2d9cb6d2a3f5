package check

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

func TestSuiteRejectsWrongCalls(t *testing.T) {
	lock := func(s *scene, session uint64) *observe.Call {
		return s.call(session, acquireRequest(&dlmv1.Acquire{Lock: "a"}))
	}
	requireFailures(t, spec.Config{}, []misdeed{
		{"ends 2s after its deadline", func(s *scene) {
			call := lock(s, s.open())
			call.Deadline = time.Second
			s.wait(3 * time.Second)
			s.On.CallEnded.Publish(observe.Result{Call: call, Error: because(0)})
		}},
		{"fails instead of waiting for its turn", func(s *scene) {
			s.On.CallEnded.Publish(observe.Result{Call: lock(s, s.open()), Error: because(observe.AlreadyHeld)})
		}},
		{"which client 0 did not send", func(s *scene) {
			lock(s, s.open())
			s.On.ClientFlushed.Publish(s.client)
			s.On.CallEnded.Publish(observe.Result{Call: lock(s, s.open())})
		}},
		{"its engine counts on 30s", func(s *scene) {
			options := &dlmv1.Acquire{}
			s.On.Granted.Publish(observe.Grant{Hold: s.hold(options), Acquire: options, LeaseEnd: 2 * sceneTTL})
		}},
		{"nobody of client 0 knows of it", func(s *scene) { s.CheckNoOrphans(0, s.hold(&dlmv1.Acquire{}).Session) }},
	})
}

func TestSuiteRejectsWrongEndings(t *testing.T) {
	// releaseAfter sends a release that says nothing of how the work has ended.
	releaseAfter := func(o observe.Outcome) func(*scene) {
		return func(s *scene) {
			o.Hold = s.hold(&dlmv1.Acquire{})
			s.On.WorkEnded.Publish(o)
			s.send(o.Session, releaseRequest(o.Hold))
		}
	}
	requireFailures(t, spec.Config{}, []misdeed{
		{"closes session", func(s *scene) {
			h := s.hold(&dlmv1.Acquire{})
			s.On.GuardBegan.Publish(&h)
			s.send(h.Session, &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
		}},
		{"gives up the lost token", func(s *scene) {
			h := s.hold(&dlmv1.Acquire{})
			s.On.GuardBegan.Publish(&h)
			s.notify(observe.LockLost, h, observe.Revoked)
			s.send(h.Session, releaseRequest(h))
		}},
		{"gives up the lost token", func(s *scene) { // although only one of its two users has unlocked it
			h := s.hold(&dlmv1.Acquire{})
			s.On.GuardBegan.Publish(&h)
			s.On.HoldJoined.Publish(observe.Join{Hold: h})
			s.client.users = 1
			s.call(h.Session, releaseRequest(h))
			s.notify(observe.LockLost, h, observe.Revoked)
			s.send(h.Session, releaseRequest(h))
		}},
		{"skips its lock-delay", func(s *scene) {
			h := s.hold(&dlmv1.Acquire{LockDelayNanos: uint64(time.Second)})
			s.notify(observe.LockLost, h, observe.Expired)
			s.send(h.Session, releaseRequest(h))
		}},
		{"is lost: true, but ends it with", releaseAfter(observe.Outcome{Lost: true})},
		{"within its minimum hold time", releaseAfter(observe.Outcome{Keep: time.Second})},
		{"but its exit status is 3", releaseAfter(observe.Outcome{ExitStatus: new(uint32(3))})},
	})
}

func TestSuiteRejectsOverlapWithRevokedWork(t *testing.T) {
	revoked := func(s *scene, callers int) observe.Hold {
		h := s.hold(&dlmv1.Acquire{})
		for range callers - 1 {
			s.On.HoldJoined.Publish(observe.Join{Hold: h})
		}
		s.On.ClientFlushed.Publish(s.client)
		s.notify(observe.LockLost, h, observe.Revoked)
		return h
	}
	requireFailures(t, spec.Config{}, []misdeed{
		{"which a caller has not unlocked", func(s *scene) {
			h := revoked(s, 2)
			s.call(h.Session, releaseRequest(h))
			s.send(h.Session, releaseRequest(h))
		}},
		{"still works under the revoked token", func(s *scene) {
			next := revoked(s, 1)
			next.Session, next.Token = s.open(), next.Token+1
			s.On.Claimed.Publish(next)
		}},
	})
}

func TestSuiteAcceptsUnlockOfLostGuardedHold(t *testing.T) {
	for _, cause := range []observe.Cause{observe.HoldLimit, observe.Revoked, observe.Expired} {
		for _, toldFirst := range []bool{true, false} {
			s := newScene(t, spec.Config{})
			h := s.hold(&dlmv1.Acquire{})
			s.On.GuardBegan.Publish(&h)
			if toldFirst {
				s.notify(observe.LockLost, h, cause)
			}
			s.call(h.Session, releaseRequest(h))
			if !toldFirst {
				s.notify(observe.LockLost, h, cause)
			}
			release := releaseRequest(h)
			release.GetRelease().Ending = &dlmv1.Ending{Kind: dlmv1.Ending_KIND_ABORTED}
			s.send(h.Session, release)
			if s.Failure != nil {
				t.Errorf("cause %v, told before the unlock: %t: %v", cause, toldFirst, s.Failure)
			}
		}
	}
}

func TestSuiteRejectsWrongReentrancy(t *testing.T) {
	usedBy := func(s *scene, callers int) observe.Hold {
		h := s.hold(&dlmv1.Acquire{})
		for range callers - 1 {
			s.On.HoldJoined.Publish(observe.Join{Hold: h})
		}
		return h
	}
	requireFailures(t, spec.Config{}, []misdeed{
		{"again, which session", func(s *scene) {
			h := usedBy(s, 1)
			s.notify(observe.LockLost, h, observe.Revoked)
			s.On.HoldJoined.Publish(observe.Join{Hold: h})
		}},
		{"over, or shares it", func(s *scene) {
			h := usedBy(s, 3)
			handOver := releaseRequest(h)
			handOver.GetRelease().To = s.open()
			s.On.CallEnded.Publish(observe.Result{Call: s.call(h.Session, handOver)})
		}},
		{"1 callers of session", func(s *scene) {
			h := usedBy(s, 2)
			s.call(h.Session, releaseRequest(h))
			s.send(h.Session, releaseRequest(h))
		}},
		{"have unlocked", func(s *scene) {
			h := usedBy(s, 2)
			s.call(h.Session, releaseRequest(h))
			s.call(h.Session, releaseRequest(h))
			s.client.users = 1
			s.On.StepEnded.Publish(s.Now())
		}},
	})
}

func TestSuiteRejectsNeedlessLosses(t *testing.T) {
	holdInCalm := func(s *scene) observe.Hold {
		s.On.CalmBegan.Publish(s.Now())
		s.wait(time.Second)
		return s.hold(&dlmv1.Acquire{Mode: dlmv1.Mode_MODE_SHARED})
	}
	requireFailures(t, spec.Config{}, []misdeed{
		{"gives up its connection", func(s *scene) {
			h := holdInCalm(s)
			s.notify(observe.Connected, h, 0)
			s.wait(reconnectWithin)
			s.notify(observe.Disconnected, h, 0)
		}},
		{"when its next instance has begun", func(s *scene) { s.notify(observe.SessionLost, holdInCalm(s), 0) }},
		{"client 0 lost session", func(s *scene) {
			h := holdInCalm(s)
			s.client.sessionsLive = false
			s.notify(observe.SessionLost, h, observe.Expired)
		}},
		{"of client 0 expires", func(s *scene) {
			holdInCalm(s)
			s.wait(sceneTTL)
			s.log()
		}},
		{"goes on to hold it as token", func(s *scene) {
			h := holdInCalm(s)
			s.do(h.Session, acquireRequest(&dlmv1.Acquire{Lock: h.Lock, Replaces: h.Token}))
			s.notify(observe.LockLost, h, observe.StaleToken)
		}},
	})
}
