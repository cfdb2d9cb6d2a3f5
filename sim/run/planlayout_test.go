package run

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the saved plans with one operation or fault per line")

func TestLayOut(t *testing.T) {
	const text = `{"Net":{"Only":[{"Kind":1}]},"Actors":[{"Client":0,"Ops":[{"Kind":"a, [b","Also":["c","d"]},{}]},
		{"Ops":null}],"Faults":[]}`
	const want = `{
 "Net": {
  "Only": [
   {"Kind": 1}
  ]
 },
 "Actors": [
  {
   "Client": 0,
   "Ops": [
    {"Kind": "a, [b", "Also": ["c", "d"]},
    {}
   ]
  },
  {
   "Ops": null
  }
 ],
 "Faults": []
}
`
	if got, err := layOut([]byte(text)); err != nil || string(got) != want {
		t.Errorf("got %v\n%s\nwant\n%s", err, got, want)
	}
}

func TestSavedPlansAreLaidOut(t *testing.T) {
	names, err := filepath.Glob("../testdata/plans/*.json")
	if err != nil || len(names) == 0 {
		t.Fatalf("no saved plans: %v", err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		switch want, err := layOut(text); {
		case err != nil:
			t.Errorf("%s: %v", name, err)
		case bytes.Equal(text, want):
		case !*update:
			t.Errorf("%s needs one operation or fault per line: go test ./sim/run -run SavedPlans -update", name)
		default:
			if err := WriteWhole(name, want); err != nil {
				t.Error(err)
			}
		}
	}
}
