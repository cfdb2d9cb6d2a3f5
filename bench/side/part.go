package side

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Part is one measurement of a Report. Its file is a JSON object: the results, and their Stamp.
type Part struct {
	Name, File string
	results    func(*Report) any
}

// Parts are in the order in which they are measured. The first needs the most software.
var Parts = []Part{
	{"libraries", "libraries.json", func(r *Report) any { return &r.Libraries }},
	{"one", ResultsFile, func(r *Report) any { return &r.One }},
	{"core", "core.json", func(r *Report) any { return &r.OneCore }},
	{"journal", "journal.json", func(r *Report) any { return &r.Journal }},
	{"three", "three.json", func(r *Report) any { return &r.Three }},
	{"tls", "tls.json", func(r *Report) any { return &r.ThreeTLS }},
	{"latency", "latency.json", func(r *Report) any { return &r.Latencies }},
	{"failover", "failover.json", func(r *Report) any { return &r.Failovers }},
	{"restart", "restart.json", func(r *Report) any { return &r.Restarts }},
	{"sizing", "sizing.json", func(r *Report) any { return &r.Sizing }},
	{"overload", "overload.json", func(r *Report) any { return &r.Overload }},
}

// Stamp says what a part measured, where and when, and how idle the machine was.
type Stamp struct {
	Commit  string    `json:"commit"`
	Version string    `json:"version"`
	Quick   bool      `json:"quick,omitempty"`
	Machine Machine   `json:"machine"`
	Began   time.Time `json:"began"`
	Seconds float64   `json:"seconds"`
	// Sync is the time to write and sync 4 KiB just before.
	Sync float64 `json:"sync_micros"`
	// Others is how many cores other processes and the kernel's threads used, on average.
	Others float64 `json:"others_cores"`
	// Stolen is how many cores the host of a virtual machine withheld, on average.
	Stolen float64 `json:"stolen_cores"`
}

func (s Stamp) dirty() bool { return strings.HasSuffix(s.Commit, "-dirty") }

// Publishable says why the manual must not show such results.
func (s Stamp) Publishable() error {
	switch {
	case s.Quick:
		return errors.New("a quick run cannot be published")
	case s.dirty():
		return errors.New("a run with uncommitted changes cannot be published")
	}
	return nil
}

// sameRun reports whether two parts may appear in one report.
func (s Stamp) sameRun(other Stamp) bool {
	return s.Commit == other.Commit && s.Machine == other.Machine && s.Quick == other.Quick
}

// standsAlone reports whether the part may be of another run than the rest. No other table uses its
// results, and its own then says how it was measured.
func (p Part) standsAlone() bool { return p.Name == "sizing" || p.Name == "restart" || p.NeedsRoot() }

// NeedsRoot reports whether a user namespace is not enough for the part. A report may lack such a part.
func (p Part) NeedsRoot() bool { return p.Name == "journal" }

// stamp has no commit if the part's file is missing or has no stamp.
func (p Part) stamp(dir string) (Stamp, error) {
	var file struct{ Stamp Stamp }
	err := Load(filepath.Join(dir, p.File), &file)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return file.Stamp, err
}

// Saved reports whether dir has this part for the same code and machine.
func (p Part) Saved(dir string, run Stamp) bool {
	saved, err := p.stamp(dir)
	return err == nil && saved.sameRun(run) && !run.dirty()
}

// Measure calls measure, which writes a JSON object to a file in the directory work, and waits for
// all processes that it starts. It then completes the stamp, and saves both in dir.
func (p Part) Measure(work, dir string, stamp Stamp, measure func(file string) error) (_ Stamp, err error) {
	stamp.Sync, err = probeSync(work)
	if err != nil {
		return stamp, err
	}
	file, began := filepath.Join(work, p.File), time.Now()
	othersBefore, stolenBefore := foreignCPU()
	if err := measure(file); err != nil {
		return stamp, err
	}
	others, stolen := foreignCPU()
	stamp.Began, stamp.Seconds = began.UTC(), time.Since(began).Seconds()
	stamp.Others = max(0, (others-othersBefore).Seconds()/stamp.Seconds) // the kernel only samples it
	stamp.Stolen = (stolen - stolenBefore).Seconds() / stamp.Seconds

	var fields map[string]json.RawMessage
	if err := Load(file, &fields); err != nil {
		return stamp, err
	}
	fields["stamp"], err = json.Marshal(stamp)
	if err != nil {
		return stamp, err
	}
	return stamp, errors.Join(Save(filepath.Join(dir, p.File), fields), os.Remove(file))
}

// foreignCPU is the CPU time so far that was not of this process or its descendants that have ended.
func foreignCPU() (others, stolen time.Duration) {
	worked, stolen := busy()
	return worked - usedCPU(syscall.RUSAGE_SELF) - usedCPU(syscall.RUSAGE_CHILDREN), stolen
}

// LoadReport returns nil if no file in dir has a stamp. Otherwise all parts must be there, and
// be of one run unless they stand alone.
func LoadReport(dir string) (*Report, error) {
	r := &Report{}
	var newest Stamp
	for _, p := range Parts {
		stamp, err := p.stamp(dir)
		if err != nil {
			return nil, err
		}
		r.Stamps = append(r.Stamps, stamp)
		if p.standsAlone() && newest.Commit != "" {
			continue
		}
		if stamp.Began.After(newest.Began) {
			newest = stamp
		}
	}
	if newest.Commit == "" {
		return nil, nil
	}
	var missing []string
	for i, p := range Parts {
		if p.NeedsRoot() && r.Stamps[i].Commit == "" {
			continue
		}
		exempt := p.standsAlone() && r.Stamps[i].Commit != ""
		if !exempt && !r.Stamps[i].sameRun(newest) {
			missing = append(missing, p.Name)
		} else if err := Load(filepath.Join(dir, p.File), p.results(r)); err != nil {
			return nil, err
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("%s lacks parts of commit %s on the same machine: %s; run make bench-all",
			dir, newest.Commit, strings.Join(missing, ", "))
	}
	err := Load(filepath.Join(dir, Java.File), &r.Java)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return r, nil
}
