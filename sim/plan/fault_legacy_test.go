package plan

import (
	"encoding/json"
	"strings"
	"testing"
)

// Faults saved by release 0.1 keep their meaning, and are saved again in the current format.
func TestLegacyFaults(t *testing.T) {
	for _, c := range []struct {
		old  string
		want Fault
	}{
		{`{"At": 5, "Kind": "cut", "Client": 1, "For": 9, "Budget": 3}`, Fault{At: 5, Kind: FaultCut, Client: 1, For: 9}},
		{`{"At": 5, "Kind": "cut", "Way": 1}`, Fault{At: 5, Kind: FaultCut, Toward: TowardClient}},
		{`{"At": 5, "Kind": "clog", "Way": 2, "Break": true}`, Fault{At: 5, Kind: FaultClog, Toward: TowardBoth, Break: true}},
		{`{"At": 5, "Kind": "server-crash", "Budget": 7, "Again": true}`, Fault{At: 5, Kind: FaultServerCrash, Operations: 7, Again: true}},
		{`{"At": 5, "Kind": "disk-crash", "Way": 1, "Budget": 4}`, Fault{At: 5, Kind: FaultDiskCrash, Task: TaskFiles, Operations: 4}},
		{`{"At": 5, "Kind": "disk-crash", "Way": 2}`, Fault{At: 5, Kind: FaultDiskCrash, Task: TaskSnapshot}},
		{`{"At": 5, "Kind": "fail-read", "Budget": 4}`, Fault{At: 5, Kind: FaultRead, Operations: 4}},
		{`{"At": 5, "Kind": "bit-rot", "Way": 1, "Budget": 4, "Which": 8}`, Fault{At: 5, Kind: FaultRot, Place: PlaceHead, Which: 8}},
		{`{"At": 5, "Kind": "bit-rot", "Way": 2}`, Fault{At: 5, Kind: FaultRot, Place: PlaceLastHead}},
		{`{"At": 5, "Kind": "disk-full", "Budget": 4000}`, Fault{At: 5, Kind: FaultFull, Free: 4000}},
		{`{"At": 5, "Kind": "disk-full", "Way": 1, "Budget": 4000}`, Fault{At: 5, Kind: FaultFull, Fills: FillsAtWrite, Free: 4000}},
		{`{"At": 5, "Kind": "disk-full", "Way": 2, "Budget": 4}`, Fault{At: 5, Kind: FaultFull, Fills: FillsBetween, Writes: 4}},
	} {
		var got, again Fault
		if err := json.Unmarshal([]byte(c.old), &got); err != nil || got != c.want {
			t.Errorf("%s\n is %+v (%v)\nwant %+v", c.old, got, err, c.want)
			continue
		}
		saved, err := json.Marshal(got)
		if err != nil || json.Unmarshal(saved, &again) != nil || again != got {
			t.Errorf("%+v\n is saved as %s and read as %+v", got, saved, again)
		}
	}
	if err := json.Unmarshal([]byte(`{"At": 5, "Kind": "cut", "Towards": "client"}`), new(Fault)); err == nil || !strings.Contains(err.Error(), "Towards") {
		t.Errorf("an unknown field: %v", err)
	}
}
