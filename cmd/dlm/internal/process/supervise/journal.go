//go:build linux || darwin

package supervise

import (
	"encoding/binary"
	"io"
	"math"
	"os"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
)

// journal is a nameless file that dlm and its watchdog process both append to and read. It tells each of
// them which processes the other has sent SIGTERM. They cannot ask each other, because either may be
// suspended or killed at any moment.
//
// If the file cannot be written, a process may get a SIGTERM from each.
type journal struct {
	f      *os.File
	self   int32
	offset int64
	unread []record        // the other process's records that news has not returned yet
	owners map[int32]int32 // for each process group, the PID of the first writer to claim it
}

// record says something about a process.
type record struct {
	Writer, Group, PID int32
	Started            uint64
	Kind               recordKind
}

type recordKind uint8

const (
	termed        recordKind = iota // it gets SIGTERM as a member of Group
	isNested                        // it is the command of a nested dlm
	isCommand                       // dlm has started it
	underSu                         // it is in the session Group, which su has made
	commandReaped                   // the command has exited
	isWaiter                        // it waits for the release of a detached hold
)

// newJournalFile creates the journal's file. If that fails, it returns /dev/null.
func newJournalFile() (*os.File, error) {
	f, err := namelessFile()
	if err != nil {
		return os.OpenFile(os.DevNull, os.O_RDWR, 0)
	}
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_APPEND)
	return f, nil
}

func newJournal(f *os.File) *journal {
	return &journal{f: f, self: int32(os.Getpid()), owners: map[int32]int32{}}
}

func (j *journal) write(records ...record) {
	for i := range records {
		records[i].Writer = j.self
	}
	_ = binary.Write(j.f, binary.LittleEndian, records) // one write, which the kernel does not interleave
}

func (j *journal) read() {
	rest, _ := io.ReadAll(io.NewSectionReader(j.f, j.offset, math.MaxInt64-j.offset))
	records := make([]record, len(rest)/binary.Size(record{}))
	n, _ := binary.Decode(rest, binary.LittleEndian, records)
	j.offset += int64(n)
	for _, r := range records {
		if r.Kind == termed && j.owners[r.Group] == 0 {
			j.owners[r.Group] = r.Writer
		}
		if r.Writer != j.self {
			j.unread = append(j.unread, r)
		}
	}
}

// news returns what the other process has written since the last call.
func (j *journal) news() []record {
	j.read()
	records := j.unread
	j.unread = nil
	return records
}

// claim records a SIGTERM before it is sent. It returns false if the other process was first.
func (j *journal) claim(sig jobend.Signal) bool {
	group := int32(sig.Group)
	records := []record{{Group: group}}
	for _, id := range sig.Termed {
		records = append(records, record{Group: group, PID: int32(id.PID), Started: id.Started})
	}
	j.write(records...)
	j.read()
	return j.owners[group] == 0 || j.owners[group] == j.self
}
