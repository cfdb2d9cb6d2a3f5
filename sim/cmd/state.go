package main

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"dlm/sim/run"
)

// state is a soak's checkpoint. Its file is named after the seeds and a hash of the program, so
// results of different code never mix.
//
//	First ........ Next - 1 | Next | Next + 1 ...
//	     all done           | not  | only those in Ahead are done: other processes were faster
type state struct {
	Seeds   run.Range
	Code    string // hash of the program that runs the seeds
	Next    uint64
	Ahead   []uint64 `json:",omitempty"`
	Totals  run.Totals
	Failed  []run.Result `json:",omitempty"` // at most maxFailures
	Elapsed time.Duration
	Stops   int // how often the soak was resumed

	file      string
	started   time.Time // when this process started the soak
	priorTime time.Duration
	priorRuns uint64 // runs completed by earlier processes
	saved     time.Time
	cursor    uint64 // the next seed to hand out
}

// maxFailures limits the stored failures. More would not help to find the bug.
const maxFailures = 200

// resume loads the soak's checkpoint, or starts a new soak.
func resume(o options) (*state, error) {
	code, err := codeHash(o.program)
	if err != nil {
		return nil, err
	}
	s := &state{
		Seeds: o.seeds, Code: code, Next: o.seeds.First,
		file: filepath.Join(o.state, fmt.Sprintf("%v-%s.json", o.seeds, code[:12])),
	}
	if err := os.MkdirAll(o.state, 0o755); err != nil {
		return nil, err
	}
	b, err := os.ReadFile(s.file)
	switch {
	case err == nil:
		if err := json.Unmarshal(b, s); err != nil {
			return nil, fmt.Errorf("%s is damaged (%w); remove it to begin anew", s.file, err)
		}
		s.Stops++
	case !errors.Is(err, os.ErrNotExist):
		return nil, err
	}
	s.started, s.saved = time.Now(), time.Now()
	s.priorTime, s.priorRuns, s.cursor = s.Elapsed, s.Totals.Runs, s.Next
	return s, nil
}

func codeHash(program string) (string, error) {
	if program == "" {
		var err error
		if program, err = os.Executable(); err != nil {
			return "", err
		}
	}
	f, err := os.Open(program)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

// next returns the next seed that has not been run.
func (s *state) next() (uint64, bool) {
	for s.cursor <= s.Seeds.Last {
		seed := s.cursor
		s.cursor++
		if !slices.Contains(s.Ahead, seed) {
			return seed, true
		}
	}
	return 0, false
}

// add records a result.
func (s *state) add(r run.Result) {
	s.Totals.Add(r)
	if r.Failure != nil && len(s.Failed) < maxFailures {
		r.Counts, r.Checks = nil, nil
		s.Failed = append(s.Failed, r)
	}
	s.Ahead = append(s.Ahead, r.Seed)
	for {
		i := slices.Index(s.Ahead, s.Next)
		if i < 0 {
			return
		}
		s.Ahead = slices.Delete(s.Ahead, i, i+1)
		s.Next++
	}
}

func (s *state) finished() bool { return s.Next > s.Seeds.Last }

func (s *state) elapsed() time.Duration { return s.priorTime + time.Since(s.started) }

// rate returns the seeds per second of this process.
func (s *state) rate() float64 {
	return float64(s.Totals.Runs-s.priorRuns) / max(time.Since(s.started).Seconds(), 1e-3)
}

func (s *state) savePeriodically() {
	if time.Since(s.saved) > 2*time.Second {
		s.saved = time.Now()
		_ = s.save() // the final save reports a persistent error
	}
}

func (s *state) save() error {
	s.Elapsed = s.elapsed()
	b, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return run.WriteWhole(s.file, append(b, '\n'))
}
