package side

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// javaReport is the file of the part Java.
type javaReport struct {
	Results
	Stamp Stamp
}

// JavaSection returns the table of the Java results in dir, and how they were measured.
func JavaSection(dir string) (string, error) {
	var r javaReport
	err := Load(filepath.Join(dir, Java.File), &r)
	if errors.Is(err, fs.ErrNotExist) {
		return "No results are saved. Run `make bench-java`.\n", nil
	}
	if err != nil {
		return "", err
	}
	return r.table() + "\n" + r.method(), nil
}

func (r *javaReport) table() string {
	table := r.rates() + r.summaryRow(oneLock.RowAbout, r.Peers, "owner changes/s", changes, false)
	for _, w := range []RowAbout{oneThread.RowAbout, manyThreads.RowAbout} {
		table += r.summaryRow(w, r.Peers, "CPU µs", bothCPU, true)
		table += r.summaryRow(w, r.Peers, "CPU µs, client only", clientCPU, true)
	}
	return table
}

func (r *javaReport) method() string {
	var b strings.Builder
	stamp, m, s := r.Stamp, r.Stamp.Machine, r.Settings
	if err := stamp.Publishable(); err != nil {
		fmt.Fprintf(&b, "**These figures are only a trial: %v.**\n\n", err)
	}
	fmt.Fprintf(&b, "Measured on %s, with %s.\n", stamp.Began.Format("2 January 2006"), r.versions())
	fmt.Fprintf(&b, "The machine: %s, %d cores, %d GB, %s, %s.\n", m.CPU, m.Cores, m.MemoryGB, m.Kernel, m.FileSystem)
	fmt.Fprintf(&b, "Syncing 4 KiB took %s µs. Other processes used %.2f cores, and the host withheld %.2f.\n\n",
		whole(stamp.Sync), stamp.Others, stamp.Stolen)
	fmt.Fprintf(&b, "Each JVM warmed up under load for %s s. Then %d rounds measured every rate for %s s, in random order.\n",
		trim(s.Warming), s.Rounds, trim(s.Seconds))
	return b.String()
}

func (r *javaReport) versions() string {
	versions := []string{"dlm " + r.Stamp.Version}
	for _, x := range slices.Concat(r.Peers, r.Services) {
		if !isOurs(x) {
			versions = append(versions, x.Version)
		}
	}
	return strings.Join(versions, ", ")
}
