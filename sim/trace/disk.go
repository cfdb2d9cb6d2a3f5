package trace

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"dlm/sim/internal/observe"
	"dlm/sim/simdisk"
)

// Task is a kind of disk task.
type Task string

// A server runs at most one task of each kind at a time.
const (
	NoTask    Task = ""
	TaskLog   Task = "log"   // writes and syncs the log
	TaskFiles Task = "files" // writes data files and snapshots
)

// LogTask records the start of a log task that takes d, and returns its event. The task writes the
// entries from first to last, or none if last is 0.
func (t *Tracer) LogTask(server int, d time.Duration, first, last uint64) uint64 {
	if t == nil {
		return 0
	}
	at := t.servers[server]
	e := Event{Index: last, Causes: at.batch, Text: "the log: write and sync, " + Duration(d)}
	at.batch = nil
	if last > 0 {
		e.Text = fmt.Sprintf("the log: write and sync %s, %s", positions(first, last), Duration(d))
	}
	return t.startTask(server, TaskLog, d, e)
}

// FileTask records the start of a file task that takes d, and returns its event.
func (t *Tracer) FileTask(server int, d time.Duration) uint64 {
	if t == nil {
		return 0
	}
	return t.startTask(server, TaskFiles, d, Event{Text: "data files and snapshots: " + Duration(d)})
}

// startTask fills in the fields that all tasks have, and records the event.
func (t *Tracer) startTask(server int, kind Task, d time.Duration, e Event) uint64 {
	e.Lane, e.Client = DiskLane(server), -1
	e.Kind, e.What = KindDisk, string(kind)
	e.Until = t.sim.Now() + d
	id := t.add(e)
	t.servers[server].tasks[kind] = id
	return id
}

var fileOpTexts = map[string]string{"create": " is created", "remove": " is removed", "rename": " gets its name"}

// DiskOp records that a data file or its sidecar is created, renamed or removed, or that a directory
// is synced. during is the task that performs the operation.
func (t *Tracer) DiskOp(server int, o simdisk.Op, during Task) {
	if t == nil {
		return
	}
	e := Event{Lane: DiskLane(server), Client: -1, Kind: KindFile, What: o.Kind}
	switch {
	case o.Kind == "syncdir":
		e.Kind, e.Text = KindSyncDir, "the names in "+o.Name+" are synced"
	case path.Dir(o.Name) != observe.FilesDir:
		return
	default:
		e.Text = o.Name + fileOpTexts[o.Kind]
	}
	if during != NoTask {
		e.Causes = []uint64{t.servers[server].tasks[during]}
	}
	t.add(e)
}

// TaskDone records the end of a task, and its changes to the data directory. task is the event that
// LogTask or FileTask returned.
func (t *Tracer) TaskDone(v observe.Server, task uint64, kind Task, err error) {
	if t == nil {
		return
	}
	at := t.servers[v.ID()]
	e := Event{
		Lane: DiskLane(v.ID()), Client: -1, Kind: KindDiskDone, What: string(kind), Text: "done",
		Causes: []uint64{task}, Refused: err != nil,
	}
	if begun := t.rec.Event(task); begun != nil {
		e.Text, e.Index = "done: "+begun.Text, begun.Index
	}
	if err != nil {
		e.Text = "fails: " + err.Error()
		e.Causes = append(e.Causes, at.diskFault)
	}
	id := t.addAsCause(e)
	if kind == TaskLog {
		at.written = id
	}
	t.compareDataDir(v, id)
}

// compareDataDir records the segments and snapshots that a task has created or removed.
func (t *Tracer) compareDataDir(v observe.Server, cause uint64) {
	at := t.servers[v.ID()]
	before, after := at.names, v.FileNames(observe.DataDir)
	at.names = after
	if before != nil {
		t.recordDifference(v.ID(), after, before, "appears", cause)
		t.recordDifference(v.ID(), before, after, "is removed", cause)
	}
}

// recordDifference records an event for each segment or snapshot that is in names but not in except.
func (t *Tracer) recordDifference(server int, names, except []string, what string, cause uint64) {
	for _, name := range names {
		e := Event{Lane: DiskLane(server), Client: -1, What: what, Text: name + " " + what, Causes: []uint64{cause}}
		switch {
		case slices.Contains(except, name):
			continue
		case strings.HasPrefix(name, "segment-"):
			e.Kind = KindSegment
		case strings.HasPrefix(name, "snapshot-"):
			e.Kind = KindSnapshot
		default:
			continue
		}
		t.add(e)
	}
}
