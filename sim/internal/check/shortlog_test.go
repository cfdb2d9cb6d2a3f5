package check

import (
	"maps"
	"path"
	"slices"
	"testing"

	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// serverWithFiles has files of these sizes in its data directory.
type serverWithFiles struct {
	observe.Server
	sizes map[string]int64
}

func (s serverWithFiles) FileNames(string) []string  { return slices.Sorted(maps.Keys(s.sizes)) }
func (s serverWithFiles) FileSize(name string) int64 { return s.sizes[path.Base(name)] }

func TestSuiteRejectsLongLogsAndSmallReserves(t *testing.T) {
	with := func(segment, reserve int64) func(*scene) {
		return func(s *scene) {
			s.Servers[0] = serverWithFiles{s.Servers[0], map[string]int64{"segment-1": segment, "reserve-1.tmp": reserve}}
			s.On.RunBegan.Publish(0)
			s.wait(2 * reservedWithin)
		}
	}
	requireFailures(t, spec.Config{BoundedLog: true, ShortBytes: 10, SegmentBytes: 100}, []misdeed{
		{"would read 71 bytes of log", with(71, 200)},
		{"has preallocated 199 bytes", with(70, 199)},
	})
}
