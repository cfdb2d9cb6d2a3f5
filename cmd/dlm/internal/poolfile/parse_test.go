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
		"plain":          flow,
		"Notepad":        "\ufeff" + strings.ReplaceAll(flow, "\n", "\r\n"),
		"UTF-16":         "\xff\xfe" + strings.Join(strings.Split(flow, ""), "\x00") + "\x00",
		"tabs":           strings.ReplaceAll(flow, "  ", "\t"),
		"Latin-1":        "# caf\xe9\n" + flow,
		"anchors":        "x-a: &a {nfc: yes, os: 2}\n" + strings.Replace(flow, "nfc: yes", "<<: *a", 1),
		"tabs in blocks": head + "\t- name: a\n\t\tnfc: yes\n\t\tserial: 0123\n\t\tos: 1.10\n\t\tsim: 'null'\n\t\tnote: ''",
		"blocks":         head + "- name: a\n  nfc: yes\n  serial: 0123\n  os: 1.10\n  sim: 'null'\n  note: ''",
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
		"{\n\"a\": 1\n\"b\": 2\n}":            "f:3: invalid JSON",
		head + "\t- name: a\n\t\tb: c\n\t- {": "f:5: invalid YAML",
		"# nothing":                           "f is empty",
		"pool: p":                             `f:1: the file has no "slots"`,
		"slots: [{name: a}]":                  "f:1: the file names no pool",
		"pool: p\nslots: []":                  "f:2: the inventory has no slots",
		first + "size: 2":                     "f:4: unknown key",
		first + "---\n" + first:               "f:5: a second YAML document",
		first + "- b":                         "f:4: expected a slot",
		first + "- {name: a}":                 "f:4: two slots have the name",
		first + "- {os: ios}":                 "f:4: a slot needs a name",
		first + "- {name: b, sims: x,y}":      `f:4: "y" has no value`,
		first + "- {name: b, os:ios}":         "with a space after the colon",
		first + "- {name: b, number: -1}":     `f:4: "number"`,
		first + "- name: b\n  name: c":        `f:5: "name" is already on line 4`,
		first + "- name: b\n  OS: ios":        "f:5: the key",
		first + "- name: b\n  color: #fff":    `f:5: "color" has no value`,
		first + "- name: b\n  note: !old x":   "f:5: \"note\" has a value that starts with !",
		first + "- name: b\n  sims: [x]":      `f:5: "sims" takes one value`,
		first + "- name: caf\xe9":             "save the file as UTF-8",
		first + many + "- {name: c\n" + many:  "f:504: invalid YAML",
		first + many + many:                   "f:1003: a pool has at most",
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

func TestRefusalNamesItsCause(t *testing.T) {
	const first = head + "- {name: a, note: 'why?'}\n"
	for _, c := range []struct{ text, want string }{
		{"name,os\npixel,android\n", "looks like a CSV table"},
		{"Lab: phones\r\n\r\n\"name\";\"os\"\r\n\"pixel\";\"android\"\r\n", "looks like a CSV table"},
		{"\xff\xfen\x00\t\x00o\x00\n\x00", "looks like a CSV table"},
		{"PK\x03\x04\x14\x00", "looks like a spreadsheet"},
		{first + "---\n" + first, "f:5: a second YAML document starts here, with another pool; " + onePoolPerFile},
		{first + first, "f:4: a second pool starts here; " + onePoolPerFile},
		{"- {pool: a}\n- {pool: b}", "f:2: a second pool starts here"},
		{"pools:\n- {pool: a}", onePoolPerFile},
		{"pool: p\n---\nslots: [{name: a}]", "f:3: a second YAML document starts here; remove the ---"},
		{first + "- {name: b, url: http://h/?a=1}\n- {name: c, ok: yes?}", "f:4: a value with ? needs quotes"},
		{first + "- {name: b,\n   note: broken?}", "f:5: a value with ? needs quotes"},
		{first + "- {name: b, note: ?}", "f:4: a value with ? needs quotes"},
		{first + "- {name: b, note: 'why?'\n- {name: c}", "f:4: invalid YAML"},
		{first + `- {name: "a\/b"}`, "f:4: a backslash in double quotes"},
		{first + `- {name: b, path: "C:\Users"}`, "f:4: a backslash in double quotes"},
		{first + `- {name: "\ud83d\udcf1"}`, `f:4: a \u escape is only half`},
		{"{\n\"pool\": \"p\",\n\"slots\": [{\"name\": \"\\ud83d\"}]}", `f:3: a \u escape is only half`},
		{"```yaml\n" + first + "```", "f:1: a // comment or a ``` fence"},
		{"// exported\n{\n\"pool\": \"p\"\n}", "f:1: a // comment"},
		{"%YAML 2.0\n---\n" + first, "f:1: only YAML 1.1 and 1.2"},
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
