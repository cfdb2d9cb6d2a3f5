package frameworks

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

type record struct {
	job, event string
	token      uint64
	copy       int
}

// judgeRecords returns each job's records, or the first line that shows an overlap.
func judgeRecords(text string) (map[string][]record, error) {
	jobs := map[string][]record{}
	lines := strings.Split(text, "\n")
	for i, line := range lines[:len(lines)-1] { // the last one is empty, or still being written
		var r record
		_, err := fmt.Sscanln(line, &r.job, &r.event, &r.token, &r.copy)
		if err != nil || !slices.Contains([]string{"begin", "step", "end"}, r.event) {
			return nil, fmt.Errorf("line %d is malformed: %q", i+1, line)
		}
		if previous := lastRecord(jobs[r.job]); !r.mayFollow(previous) {
			return nil, fmt.Errorf("line %d shows an overlap: %v follows %v", i+1, r, previous)
		}
		jobs[r.job] = append(jobs[r.job], r)
	}
	return jobs, nil
}

func lastRecord(records []record) record {
	if len(records) == 0 {
		return record{event: "end"}
	}
	return records[len(records)-1]
}

func (r record) sameHold(other record) bool {
	return r.token == other.token && r.copy == other.copy
}

func (r record) mayFollow(previous record) bool {
	if !r.sameHold(previous) {
		return r.event == "begin" && r.token > previous.token
	}
	// A leader runs its job many times under one hold.
	return (r.event == "begin") == (previous.event == "end")
}

func TestJudge(t *testing.T) {
	for _, c := range []struct{ name, lines, want string }{
		{"in turn", "a begin 1 0,a step 1 0,a end 1 0,a begin 2 1,", ""},
		{"killed", "a begin 1 0,a begin 2 1,a end 2 1,", ""},
		{"leader", "a begin 1 0,a end 1 0,a begin 1 0,", ""},
		{"two jobs", "a begin 2 0,b begin 1 1,a end 2 0,", ""},
		{"partial line", "a begin 1 0,a st", ""},
		{"late step", "a begin 1 0,a begin 2 1,a step 1 0,", "line 3 shows"},
		{"nested", "a begin 1 0,a begin 2 1,a end 2 1,a end 1 0,", "line 4 shows"},
		{"late begin", "a begin 2 1,a end 2 1,a begin 1 0,", "line 3 shows"},
		{"shared token", "a begin 1 0,a end 1 0,a begin 1 1,", "line 3 shows"},
		{"two threads", "a begin 1 0,a begin 1 0,", "line 2 shows"},
		{"after the end", "a begin 1 0,a end 1 0,a step 1 0,", "line 3 shows"},
		{"no begin", "a step 1 0,", "line 1 shows"},
		{"no token", "a begin 0,", "malformed"},
		{"unknown event", "a begin 1 0,a stop 1 0,", "malformed"},
	} {
		_, err := judgeRecords(strings.ReplaceAll(c.lines, ",", "\n"))
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}
