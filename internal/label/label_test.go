package label

import (
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]Process{
		Library():                                {Program: "label.test", Host: host(), PID: strconv.Itoa(os.Getpid())},
		"my job.py web-1 pid 7":                  {Program: "my job.py", Host: "web-1", PID: "7"},
		"web-1/7":                                {Host: "web-1", PID: "7", Command: true},
		Command("/opt/my job", 7, nil):           {Program: "my job", Host: host(), PID: "7", Command: true},
		Command("report.sh", 7, []uint64{11, 5}): {Program: "report.sh", Host: host(), PID: "7", Command: true, Under: []uint64{11, 5}},
		"":                                       {},
		"billing":                                {},
		"pid 7":                                  {},
	} {
		got, ok := Parse(text)
		if !reflect.DeepEqual(got, want) || ok != (want.PID != "") {
			t.Errorf("%q: got %+v and %v, want %+v", text, got, ok, want)
		}
	}
}

func TestLabelsAreValidAndFit(t *testing.T) {
	if text := Command("\xffxy"+strings.Repeat("é", 300), 7, nil); !utf8.ValidString(text) || len(text) > 128 {
		t.Errorf("%q", text)
	}
	for limit, want := range map[uint64]string{14: "job web-1/4711", 13: "web-1/4711", 9: "", 0: ""} {
		if got := Shorten("job web-1/4711", limit); got != want {
			t.Errorf("%d bytes: got %q, want %q", limit, got, want)
		}
	}
}
