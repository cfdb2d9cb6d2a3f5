package goals

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/kit/rig"
)

// Duplicates is goal 2.
var Duplicates = Goal{number: 2, name: "duplicates", title: "against %s", run: runDuplicates}

func runDuplicates(ctx context.Context, e *env, r *rig.Report) {
	g := duplicatesGoal{e}
	r.Together(ctx,
		rig.NewScenario("Each request is sent several times concurrently, and each response arrives twice", g.atOnce),
		rig.NewScenario("Each request is duplicated after a delay", g.late),
		rig.NewScenario("Responses are lost with their connection, so the client retries executed requests", g.cutOff),
		rig.NewScenario("Each request is replayed after the release, and after another session has acquired the lock", g.replayed),
	)
}

type duplicatesGoal struct{ *env }

// atOnce duplicates each request on the stream and in concurrent unary calls, so that several callers
// wait for one result.
func (g duplicatesGoal) atOnce(ctx context.Context, s *rig.Scenario) error {
	raw, err := rig.NewRaw(g.addr)
	if err != nil {
		return err
	}
	defer raw.Close()
	var mu sync.Mutex
	var beside sync.WaitGroup
	answers := map[string][]*dlmv1.Answer{}
	var failed error
	ask := func(r *dlmv1.Request) {
		a, err := raw.Call(ctx, r)
		mu.Lock()
		defer mu.Unlock()
		answers[rig.Identity(r)] = append(answers[rig.Identity(r)], a)
		failed = errors.Join(failed, err)
	}
	return g.loaded(ctx, s, "once", func(r *dlmv1.Request) rig.Fate {
		if r.GetSequence() != 0 { // a unary open or attach would divert the session's notices from the stream
			beside.Go(func() { ask(r) })
			beside.Go(func() { ask(r) })
		}
		return rig.Fate{Copies: 2}
	}, rig.Fate{Copies: 2}, func(tap *rig.Tap) ([]rig.Record, error) {
		beside.Wait()
		records, n := tap.Records(), 0
		for i := range records {
			more := answers[records[i].ID]
			n += len(more)
			records[i].Answers = append(records[i].Answers, more...)
		}
		s.Inject(n, "sent %d more copies concurrently as unary calls", n)
		return records, failed
	})
}

func (g duplicatesGoal) late(ctx context.Context, s *rig.Scenario) error {
	return g.loaded(ctx, s, "late", func(*dlmv1.Request) rig.Fate {
		return rig.Fate{Copies: 1, Late: []time.Duration{rand.N(50 * time.Millisecond), rand.N(500 * time.Millisecond)}}
	}, rig.Once, func(tap *rig.Tap) ([]rig.Record, error) {
		sleep(ctx, 600*time.Millisecond) // wait for the last duplicates
		return tap.Records(), nil
	})
}

// loaded runs a load in which up and down duplicate the requests and answers, and checks the results.
func (g duplicatesGoal) loaded(ctx context.Context, s *rig.Scenario, name string, up func(*dlmv1.Request) rig.Fate, down rig.Fate, then func(*rig.Tap) ([]rig.Record, error)) error {
	tap := rig.NewTap()
	if !g.calm {
		tap.Set(up, func(*dlmv1.Answer) rig.Fate { return down }, nil)
	}
	c, err := dial(g.addr, tap.Option())
	if err != nil {
		return err
	}
	defer c.Close()
	l := &load{ledger: rig.NewLedger(), prefix: g.id + "-" + name, workers: 8, rounds: 20, appends: 3, locks: 4}
	if err := l.run(ctx, c, lossyTTL); err != nil {
		return err
	}
	st := tap.Stats()
	s.Inject(st.RepeatedRequests+st.RepeatedAnswers, "for %d requests, sent %d duplicates on the stream (%d of them delayed) and delivered %d duplicate responses",
		st.Requests, st.RepeatedRequests, st.LateOnes, st.RepeatedAnswers)
	records, err := then(tap)
	if err != nil {
		return err
	}
	if err := sameAnswers(s, records); err != nil {
		return err
	}
	return l.verify(ctx, c, s)
}

// sameAnswers checks that all duplicates of a request got identical answers (G4). A duplicate may be
// refused instead if the client no longer awaited its answer, or if the session had ended.
func sameAnswers(s *rig.Scenario, records []rig.Record) error {
	repeated, same, tooLate, anew, empty := 0, 0, 0, 0, 0
	for _, r := range records {
		var result *dlmv1.Answer
		for _, a := range slices.SortedStableFunc(slices.Values(r.Answers), inLogOrder) {
			switch {
			case a.GetIndex() == 0: // refused before the log: no result
				continue
			case result == nil:
				result = a
				continue
			case proto.Equal(a, result):
				same++
			case forgotten(a):
				tooLate++
			case r.Request.GetAcquire() != nil && a.GetReason() == result.GetReason() && a.GetToken() == result.GetToken():
				anew++ // the answer is no longer stored, but the lock is still held: the same grant, updated
			case r.Request.GetOpen() != nil && a.GetSession() > result.GetSession():
				empty++ // the first session was already closed, so the duplicate opened an empty one
			default:
				return fmt.Errorf("request %s got different responses: first %v, then %v", r.ID, result, a)
			}
			repeated++
		}
	}
	if repeated == 0 {
		return nil
	}
	s.See("%d responses to duplicates: %d identical, %d \"too old\" or \"closed\", %d with the grant that was "+
		"still held, %d opens after the close", repeated, same, tooLate, anew, empty)
	return nil
}

// inLogOrder orders the answers to one request as the server decided them. They arrive in any order
// when copies travel on several connections. One log entry may hold several copies; the one that
// was executed then precedes those that were refused.
func inLogOrder(a, b *dlmv1.Answer) int {
	refused := func(a *dlmv1.Answer) int {
		if forgotten(a) {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(a.GetIndex(), b.GetIndex()), refused(a)-refused(b))
}

func forgotten(a *dlmv1.Answer) bool {
	return a.GetReason() == dlmv1.Reason_REASON_TOO_OLD || a.GetReason() == dlmv1.Reason_REASON_SESSION_CLOSED
}

const answersLost = 10

// cutOff blocks answers, and then closes their connection.
func (g duplicatesGoal) cutOff(ctx context.Context, s *rig.Scenario) error {
	p, err := rig.NewProxy(g.addr)
	if err != nil {
		return err
	}
	defer p.Close()
	tap := rig.NewTap()
	c, err := dial(p.Addr(), tap.Option())
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	disturbed := make(chan struct{})
	go func() {
		defer close(disturbed)
		// On a busy machine a cut may hit no request, so go on until one has.
		hit := func() bool { return p.Stats().Held[rig.Down] > 0 && tap.Stats().Retries > 0 }
		for n := 0; (n < answersLost || !hit()) && !g.calm && ctx.Err() == nil; n++ {
			sleep(ctx, 50*time.Millisecond)
			p.Silence(false, true)
			sleep(ctx, 50*time.Millisecond)
			p.Cut()
			p.Silence(false, false)
		}
	}()
	l := &load{ledger: rig.NewLedger(), prefix: g.id + "-cut", workers: 8, rounds: 4, appends: 3, locks: 4, more: disturbed}
	if err := l.run(ctx, c, lossyTTL); err != nil {
		return err
	}
	st := tap.Stats()
	s.Inject(p.Stats().Held[rig.Down], "dropped %d chunks of responses by cutting %d connections", p.Stats().Held[rig.Down], p.Stats().Cut)
	s.See("the client retried %d requests", st.Retries)
	if err := errors.Join(missing(st.Retries == 0), sameAnswers(s, tap.Records())); err != nil {
		return err
	}
	return l.verify(ctx, c, s)
}
