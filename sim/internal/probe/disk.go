package probe

import (
	"path"
	"strings"

	"dlm/sim/internal/observe"
	"dlm/sim/simdisk"
)

// These prefixes begin the names of the counts of where a crash has interrupted disk operations.
const (
	diskStopped           = "disk stopped: "
	diskStoppedInRecovery = diskStopped + "recovery: "
)

// DiskInterrupted counts a crash between two disk operations. Crashes in recovery count separately.
func (t *Tracker) DiskInterrupted(before, refused simdisk.Op, inRecovery bool) {
	prefix := diskStopped
	if inRecovery {
		prefix = diskStoppedInRecovery
	}
	t.run.Count(interruptionName(prefix, opName(before), opName(refused)))
}

func interruptionName(prefix, last, next string) string {
	return prefix + "after " + last + ", before " + next
}

// interruptions returns how many crashes came between two operations, including those in recovery.
func interruptions(counts map[string]int, last, next string) int {
	inService := counts[interruptionName(diskStopped, last, next)]
	inRecovery := counts[interruptionName(diskStoppedInRecovery, last, next)]
	return inService + inRecovery
}

// opName describes an operation by its kind and the kind of its file.
func opName(o simdisk.Op) string {
	base, temporary := strings.CutSuffix(path.Base(o.Name), ".tmp")
	what := "data file"
	switch {
	case o.Kind == "":
		return "the start"
	case o.Name == "":
		what = "removed file"
	case base == "next", strings.HasPrefix(base, "spare-"), strings.HasPrefix(base, "used-"), strings.HasPrefix(base, "reserve-"):
		what = "next segment"
	case strings.HasPrefix(base, "segment-"):
		what = "segment"
	case strings.HasPrefix(base, "snapshot-"):
		what = "snapshot"
	case strings.HasSuffix(base, ".crc"):
		what = "sidecar"
	case o.Kind == "syncdir" || o.Kind == "mkdir":
		what = "directory"
	}
	if temporary {
		what = "unfinished " + what
	}
	return o.Kind + " of " + what
}

// diskTasksMet detects interleavings of the log task and the file task.
func (t *Tracker) diskTasksMet(o observe.DiskOverlap) {
	if !o.LogRuns {
		t.HitIf(ConcurrentSyncs, o.Files.Kind == "sync" && o.Log.Kind == "sync")
		return
	}
	const nextSegment = "next.tmp"
	switch o.Log.Kind {
	case "rename":
		t.HitIf(RotationDuringFileTask, path.Base(o.Log.Name) == nextSegment)
	case "create":
		t.HitIf(TwoSegmentsMade, path.Base(o.Files.Name) == nextSegment)
	case "remove":
		t.HitIf(CompactionDuringSnapshot, strings.HasPrefix(path.Base(o.Files.Name), "snapshot-"))
	}
}
