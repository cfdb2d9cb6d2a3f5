package web

import (
	"reflect"
	"testing"
	"unicode/utf8"
)

var plainBodies = []string{
	`{"client":"c","requests":[{"op":"acquire","session":"s","sequence":1,"lock":"ü/a","wait":0.25,"mode":"shared",` +
		`"permits":4,"weight":2,"hold_limit":"1m","lock_delay":3,"at_least":5,"value":"v","keep":6}],"awaited":[{"session":"s","sequences":[1, "2"]}]}`,
	`{"client": "c", "requests": [{"op":"append","token":"7","file":"f","base64":"eA=="}, {"op":""}], "awaited": []}` + "\n",
	`{"client":"c","mailbox":"m","after":0,"poll":20}`,
	`{"requests":[{"pool":true,"weight":2},{"pool": true}]}`,
	`{"requests":[{"selector":"a=b"},{"selector":""},{"clean":true}]}`,
}

// scanBoth reports whether the scanner accepts a batch or a poll, which encoding/json must then read alike.
func scanBoth(t *testing.T, b []byte) (accepted bool) {
	for _, pair := range [][2]scannable{{&batchIn{}, &batchIn{}}, {&pollIn{}, &pollIn{}}} {
		got, want := pair[0], pair[1]
		if !utf8.Valid(b) || !scanBody(b, got) {
			continue
		}
		accepted = true
		if err := decodeJSON(b, want); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: scanned %+v, but decoded %+v, %v", b, got, want, err)
		}
	}
	return accepted
}

func TestScanAgreesAfterEveryEdit(t *testing.T) {
	for _, body := range plainBodies {
		if !scanBoth(t, []byte(body)) {
			t.Errorf("the scanner gives up on %s", body)
		}
		for i := range len(body) {
			scanBoth(t, []byte(body[:i]))
			scanBoth(t, []byte(body[:i]+body[i+1:]))
			for _, c := range "{}[]\",:\\ \n\t0.-eA" {
				scanBoth(t, []byte(body[:i]+string(c)+body[i:]))
				scanBoth(t, []byte(body[:i]+string(c)+body[i+1:]))
			}
		}
	}
}

func TestDecodeForgetsWhatTheScannerRead(t *testing.T) {
	var got batchIn
	err := decode([]byte(`{"requests":[{"wait":null,"lock":"\u00fc"}]}`), &got)
	if want := []requestIn{{Lock: "ü"}}; err != nil || !reflect.DeepEqual(got.Requests, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func FuzzScan(f *testing.F) {
	for _, body := range plainBodies {
		f.Add([]byte(body))
	}
	f.Add([]byte(`{"requests":[{"op":"a","wait":1,"wait":2}],"requests":[{"lock":"b"}]}`))
	f.Fuzz(func(t *testing.T, b []byte) { scanBoth(t, b) })
}
