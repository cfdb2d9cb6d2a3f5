package fleet

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSharesCoverTheFleetWithinTheLimit(t *testing.T) {
	for _, c := range []struct{ clients, files int }{{1, 1024}, {524, 1024}, {18000, 20000}, {64001, 1 << 20}} {
		shares, err := divide(Settings{Clients: c.clients}, c.files)
		clients, atOnce := 0, 0
		for _, s := range shares {
			if s.Offset != clients || s.AtOnce < 1 || s.Clients*filesPerClient+spareFiles > c.files {
				t.Errorf("%+v: share %+v", c, s)
			}
			clients += s.Clients
			atOnce += s.AtOnce
		}
		if err != nil || clients != c.clients || atOnce != startingAtOnce {
			t.Errorf("%+v: %d clients, %d at once: %v", c, clients, atOnce, err)
		}
	}
	for clients, files := range map[int]int{20000: 20000, 70000: 1 << 20} {
		if _, err := divide(Settings{Clients: clients}, files); err == nil {
			t.Errorf("%d clients were accepted with %d files", clients, files)
		}
	}
}

// flakyService refuses the first acquire. All its locks end with lease.
type flakyService struct {
	Lock
	lease          context.Context
	acquires, left int
}

func (f *flakyService) Context() context.Context { return f.lease }
func (f *flakyService) Leave()                   { f.left++ }

func (f *flakyService) Open(context.Context, time.Duration) (Session, error) {
	return func(context.Context, string) (Lock, error) {
		if f.acquires++; f.acquires == 1 {
			return nil, errors.New("refused")
		}
		return f, nil
	}, nil
}

func TestHoldersCountFailuresAndLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lease, expire := context.WithCancel(t.Context())
		service := &flakyService{lease: lease}
		h := &holders{dial: func() (Client, error) { return service, nil }}
		h.start(t.Context(), share{Clients: 3, AtOnce: 1}, time.Second)
		expire()
		synctest.Wait()
		want := tally{Acquired: 3, Lost: 3, Failed: 1, FirstError: "refused"}
		if got := h.tally(); got != want || service.left != 1 {
			t.Errorf("got %+v, want %+v; %d clients left", got, want, service.left)
		}
	})
}
