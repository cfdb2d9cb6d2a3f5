package side

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// How a file system is described, after its type or a workload.
const (
	withJournal    = " with a journal"
	withoutJournal = " without a journal"
)

// journalOf says whether the ext4 that holds dir has a journal. It is empty if the kernel does not tell.
func journalOf(dir string) string {
	var stat syscall.Stat_t
	if syscall.Stat(dir, &stat) != nil {
		return ""
	}
	number := strconv.Itoa(int(unix.Major(stat.Dev))) + ":" + strconv.Itoa(int(unix.Minor(stat.Dev)))
	device, err := os.Readlink("/sys/dev/block/" + number)
	if err != nil {
		return ""
	}
	task := lines(filepath.Join("/sys/fs/ext4", filepath.Base(device), "journal_task"))
	switch {
	case len(task) == 0:
		return ""
	case task[0] == "<none>":
		return withoutJournal
	}
	return withJournal
}

// AddFileSystemRound adds the single round of another run. Its workloads get rows of their own for
// the file system that it found.
func (r *Results) AddFileSystemRound(round int, other Results) {
	suffix := ", " + other.Machine.FileSystem
	r.Peers, r.Services, r.Settings = other.Peers, other.Services, other.Settings
	r.Settings.Rounds = round
	for _, w := range other.Rows {
		if row := (RowAbout{w.Name + suffix, w.What + suffix}); !slices.Contains(r.Rows, row) {
			r.Rows = append(r.Rows, row)
		}
	}
	slices.SortFunc(r.Rows, func(a, b RowAbout) int { return cmp.Compare(a.What, b.What) })
	for _, c := range other.Cells {
		c.Round = round
		c.Workload += suffix
		r.Cells = append(r.Cells, c)
	}
}

// journal is the table of the part journal.
func (r *Report) journal() string {
	if len(r.Journal.Cells) == 0 {
		return "Not measured: this part needs root.\n"
	}
	return strings.ReplaceAll(r.Journal.rates(), "Uncontended pairs, ", "") + r.origin("journal")
}
