package poolfile

import (
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"dlm/client"
	_ "dlm/test/kit/seeded"
)

const head = "pool: p\nslots:\n"

func TestValuesStayAsTyped(t *testing.T) {
	const flow = head + "  - {name: a, nfc: yes, serial: 0123, os: 1.10, sim: 'null', note: \"\"}\n"
	want := Inventory{"p", []client.SlotSpec{{
		Name: "a", Attributes: map[string]string{"nfc": "yes", "serial": "0123", "os": "1.10", "sim": "null", "note": ""},
	}}}
	for name, text := range map[string]string{
		"plain":   flow,
		"Notepad": "\ufeff" + strings.ReplaceAll(flow, "\n", "\r\n"),
		"UTF-16":  "\xff\xfe" + strings.Join(strings.Split(flow, ""), "\x00") + "\x00",
		"anchors": "x-a: &a {nfc: yes, os: 2}\n" + strings.Replace(flow, "nfc: yes", "<<: *a", 1),
		"blocks":  head + "- name: a\n  nfc: yes\n  serial: 0123\n  os: 1.10\n  sim: 'null'\n  note: ''",
	} {
		if got, err := Parse("f", []byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func TestBadFileNamesItsLine(t *testing.T) {
	const first = head + "- {name: a}\n"
	many := strings.Repeat("- {name: b}\n", 500)
	for text, want := range map[string]string{
		"{\n\"a\": 1\n\"b\": 2\n}":           "f: yaml: line 2",
		"# nothing":                          "f is empty",
		"pool: p":                            `f:1: the file has no "slots"`,
		"slots: [{name: a}]":                 "f:1: the file names no pool",
		"pool: p\nslots: []":                 "f:2: the inventory has no slots",
		first + "size: 2":                    "f:4: unknown key",
		first + "---\n" + first:              "f:5: a second YAML document",
		first + "- b":                        "f:4: expected a slot",
		first + "- {name: a}":                "f:4: two slots have the name",
		first + "- {os: ios}":                "f:4: a slot needs a name",
		first + "- {name: b, sims: x,y}":     `f:4: "y" has no value`,
		first + "- {name: b, os:ios}":        "with a space after the colon",
		first + "- {name: b, number: -1}":    `f:4: "number"`,
		first + "- name: b\n  name: c":       `f:5: "name" is already on line 4`,
		first + "- name: b\n  OS: ios":       "f:5: the key",
		first + "- name: b\n  color: #fff":   `f:5: "color" has no value`,
		first + "- name: b\n  note: !old x":  "f:5: \"note\" has a value that starts with !",
		first + "- name: b\n  sims: [x]":     `f:5: "sims" takes one value`,
		first + many + "- {name: c\n" + many: "f: yaml: line 50",
		first + many + many:                  "f:1003: a pool has at most",
	} {
		if _, err := Parse("f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: got %v, want %q", text, err, want)
		}
	}
}

func TestNullIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		head + "- {name: a, sim: null}":                                   `f:3: "sim" is null`,
		head + "- name: a\n  sim: ~":                                      `f:4: "sim" is null`,
		head + "- {name: NULL}":                                           `f:3: "name" is null`,
		head + "- {name: a, number: Null}":                                `f:3: "number" is null`,
		"pool: null\nslots: [{name: a}]":                                  `f:1: "pool" is null`,
		head + "- {name: a}\n- null":                                      "f:4: expected a slot",
		"x-a: &a {sim: null}\n" + head + "- {name: a, <<: *a}":            `f:1: "sim" is null`,
		`{"pool": "p",` + "\n" + `"slots": [{"name": "a", "sim": null}]}`: `f:2: "sim" is null`,
	} {
		if _, err := Parse("f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestExportsAreRead(t *testing.T) {
	const note = `a/b 📱 é \/ "?"`
	want := Inventory{"p", []client.SlotSpec{{Name: "a", Attributes: map[string]string{"note": note}}}}
	for _, text := range []string{
		`{"pool":"p","slots":[{"name":"a","note":"a\/b \ud83d\uDCF1 \u00e9 \\\/ \"?\""}]}`,
		"%YAML 1.2\n---\n" + head + "- {name: a, note: '" + note + "'}",
		"# exported\r\n%YAML 1.2\r\n---\r\n" + head + "- name: a\n  note: " + note,
	} {
		if got, err := Parse("f", []byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
}

func TestPastedSpacesInValues(t *testing.T) {
	want := Inventory{"p", []client.SlotSpec{{Name: "a", Attributes: map[string]string{"model": "Pixel 7"}}}}
	for _, value := range []string{"Pixel\u00a07", "\u00a0Pixel 7\u00a0", "'Pixel\u00a07'", "\"Pi\u200bxel\u00a07\""} {
		if got, err := Parse("f", []byte(head+"- name: a\n  model: "+value)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %v, %v", value, got, err)
		}
	}
}

func TestRefusalNamesItsCause(t *testing.T) {
	const first = head + "- {name: a, note: 'why?'}\n"
	for _, c := range []struct{ text, want string }{
		{"name,os\npixel,android\n", "not CSV"},
		{"Lab: phones\r\n\r\n\"name\";\"os\"\r\n\"pixel\";\"android\"\r\n", "not CSV"},
		{"\xff\xfen\x00\t\x00o\x00\n\x00", "not CSV"},
		{"PK\x03\x04\x14\x00", "or a spreadsheet"},
		{strings.Join(strings.Split(first, ""), "\x00") + "\x00", "UTF-16 with a\nbyte order mark"},
		{first + "- name: caf\xe9", "in UTF-8"},
		{head + "\t- {name: a}", "not with tabs"},
		{head + "\u00a0\u00a0- {name: a}", "no-break spaces"},
		{head + "- name: a\n\u00a0\u00a0os: ios", "no-break spaces"},
		{head + "- name: a\n  os: ios\u00a0# new", `f:4: "os" has a no-break space before a #`},
		{first + "---\n" + first, "f:5: a second YAML document starts here, with another pool; " + onePoolPerFile},
		{first + first, "f:4: a second pool starts here; " + onePoolPerFile},
		{"- {pool: a}\n- {pool: b}", "f:2: a second pool starts here"},
		{"pools:\n- {pool: a}", onePoolPerFile},
		{"pool: p\n---\nslots: [{name: a}]", "f:3: a second YAML document starts here; remove the ---"},
		{first + "- {name: b, url: http://h/?a=1}", "may need single quotes"},
		{first + `- {name: b, path: "C:\Users"}`, "line 4"},
		{"```yaml\n" + first + "```", "must be YAML or JSON"},
	} {
		if _, err := Parse("f", []byte(c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %q", c.text, err, c.want)
		}
	}
}

func TestRoundTrip(t *testing.T) {
	texts := rapid.OneOf(
		rapid.StringMatching(`[^,\x00-\x1f\x7f-\x9f]{0,8}`),
		rapid.StringMatching(`[a0 :#!&*{}"'\\\x{a0}\x{200b}\x{feff}\x{fffd}\x{2028}-]{0,4}`),
	)
	rapid.Check(t, func(t *rapid.T) {
		slot := client.Slot{
			Number: rapid.Uint64Max(999).Draw(t, "number"), Name: texts.Draw(t, "name") + "a",
			Attributes: rapid.MapOfN(rapid.StringMatching(`[a-z]|null`), texts, 0, 8).Draw(t, "attributes"),
		}
		want := Inventory{slot.Name, []client.SlotSpec{{Name: slot.Name, Attributes: slot.Attributes, Number: &slot.Number}}}
		text := Format(want.Pool, []client.Slot{slot})
		if got, err := Parse("f", []byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s is read as %v, %v", text, got, err)
		}
	})
}
