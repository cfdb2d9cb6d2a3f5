package config

import (
	"encoding/binary"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"pgregory.net/rapid"

	_ "dlm/test/kit/seeded"
)

const sample = `default: prod
clusters:
  prod:
    server: a:1, b:1
    ca: ca.crt
    cert: ~/me.crt
    key: /keys/me.key
  test:
    server: c:1
    token-file: ci.token
`

var testReader = Reader{Home: "/home/me", CheckServer: func(a string) error {
	_, _, err := net.SplitHostPort(a)
	return err
}}

func parseText(text string) (File, error) { return testReader.parse("/etc/f", []byte(text)) }

func changed(old, replacement string) string { return strings.Replace(sample, old, replacement, 1) }

func inUTF16(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	windows := strings.ReplaceAll(sample, "\n", "\r\n")
	want := map[Key]string{Server: "a:1,b:1", CA: "/etc/ca.crt", Cert: "/home/me/me.crt", CertKey: "/keys/me.key"}
	for name, text := range map[string]string{
		"plain":               sample,
		"BOM and CRLF":        "\ufeff" + windows,
		"CR":                  strings.ReplaceAll(sample, "\n", "\r"),
		"UTF-16":              inUTF16(binary.LittleEndian, "\ufeff"+windows),
		"no final newline":    strings.TrimSpace(sample),
		"document separators": "---\n" + sample + "---\n",
		"list in brackets":    changed("a:1, b:1", "[a:1, b:1]"),
		"list in lines":       changed("a:1, b:1", "\n    - a:1\n    - 'b:1'"),
	} {
		f, err := parseText(text)
		got := texts(Settings{Values: f.Clusters["prod"]})
		if err != nil || f.Default.Text != "prod" || !maps.Equal(got, want) {
			t.Errorf("%s: got %v (%v), want %v", name, got, err, want)
		}
	}
}

func TestRefusedFormNamesItsCause(t *testing.T) {
	for text, cause := range map[string]string{
		inUTF16(binary.BigEndian, sample):                "UTF-16 with a\nbyte order mark",
		"# caf\xe9\n" + sample:                           "in UTF-8",
		strings.ReplaceAll(sample, "  ", "\t"):           "not with tabs",
		strings.ReplaceAll(sample, " ", "\u00a0"):        "no-break spaces",
		strings.ReplaceAll(sample, "  ", "\u00a0\u00a0"): "no-break spaces",
		strings.ReplaceAll(sample, "  ", " \u00a0"):      "no-break spaces",
		changed("c:1", "[::1]:1"):                        "may need single quotes",
	} {
		if _, err := parseText(text); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: got %v, want %q", text, err, cause)
		}
	}
}

func TestMistakesNameTheirLine(t *testing.T) {
	for _, c := range []struct{ old, replacement, says string }{
		{"default", "defualt", `:1: unknown key "defualt"; the keys here are "default" "clusters"`},
		{"default: prod", "server: a:1", `:1: unknown key "server"; the keys here are "default" "clusters"`},
		{"default: prod", "DLM_SERVER=a:1", ": yaml: line 2"},
		{"default: prod", "default: @prod", ": yaml: "},
		{"server: c", "sever: c", `:9: unknown key "sever"; the keys here are "server" "ca"`},
		{"token-file", "token", `:10: unknown key "token"; the keys here are "server" "ca" "cert" "key" "token-file"`},
		{"cert:", "ca:", `:6: "ca" is already on line 5`},
		{"test:", "prod:", `:8: "prod" is already on line 3`},
		{"ca.crt", "“ca.crt”", ":5: ca has typographic quotes"},
		{"ca.crt", "", ":5: ca is empty"},
		{"ca.crt", `"ca.crt`, ": yaml: "},
		{"ca.crt", "ca\x01.crt", ": yaml: "},
		{"ca: ca.crt", "ca:ca.crt", ": yaml: line 5"},
		{"server: a:1, b:1", "server=a:1", ": yaml: line 5"},
		{"    key", "   key", ": yaml: "},
		{"    key", "     key", ": yaml: "},
		{"    key", "  key", `:7: "key" must be indented`},
		{"b:1", "b", ":4: server takes HOST:PORT addresses, separated by commas; address 2 is malformed"},
		{"c:1", "[::1]:1", ": yaml: line 8"},
		{"    server: c:1\n", "", ":8: the cluster test needs"},
		{"clusters:", "---\nclusters:", ":3: a second YAML document"},
	} {
		_, err := parseText(changed(c.old, c.replacement))
		if err == nil || !strings.HasPrefix(err.Error(), "/etc/f"+c.says) {
			t.Errorf("%q for %q: got %v, want %s", c.replacement, c.old, err, c.says)
		}
	}
}

// A secret replaces any part of the file. No error quotes it, and each names the file.
func TestErrorsQuoteNoSecret(t *testing.T) {
	const secret = "dlm_Zq3xK9vTn2LwB7cRf5HyJ8mPd4GsA6eUo1iXt0NkVbC"
	around := rapid.SampledFrom([]string{"", " ", "\n", ": ", "*", "&", "!", "!!", "%", "\"", "[", "- ", "@a:1"})
	rapid.Check(t, func(t *rapid.T) {
		for range 20 {
			from := rapid.IntRange(0, len(sample)).Draw(t, "from")
			to := min(len(sample), from+rapid.IntRange(0, 12).Draw(t, "length"))
			f, err := parseText(sample[:from] + around.Draw(t, "before") + secret + around.Draw(t, "after") + sample[to:])
			errs := []error{err}
			for _, cluster := range f.Clusters {
				errs = append(errs, Settings{Values: cluster}.CheckPaths())
			}
			for _, err := range errs {
				if err != nil && (strings.Contains(err.Error(), secret[4:12]) || !strings.HasPrefix(err.Error(), "/etc/f:")) {
					t.Fatal(err)
				}
			}
		}
	})
}

func TestPaths(t *testing.T) {
	for _, c := range []struct {
		env  map[string]string
		home string
		want []string
	}{
		{nil, "/h", []string{"/h/.config/dlm/clusters.yaml", MachineFile}},
		{map[string]string{"XDG_CONFIG_HOME": "/x"}, "/h", []string{"/x/dlm/clusters.yaml", MachineFile}},
		{map[string]string{"XDG_CONFIG_HOME": "x"}, "", []string{MachineFile}},
		{map[string]string{FileVariable: "/f"}, "/h", []string{"/f"}},
	} {
		if got := Paths(c.env, c.home); !slices.Equal(got, c.want) {
			t.Errorf("%v, home %q: got %v, want %v", c.env, c.home, got, c.want)
		}
	}
}

func TestMissingAndUnreadableFiles(t *testing.T) {
	dir := t.TempDir()
	missing, link := filepath.Join(dir, "missing"), filepath.Join(dir, "link")
	if err := os.Symlink(missing, link); err != nil {
		t.Fatal(err)
	}
	if f := testReader.Read(missing); f.Exists() || f.Err != nil {
		t.Errorf("a missing file: %+v", f)
	}
	for _, f := range []File{testReader.Read(link), testReader.Read(dir), Reader{Required: true}.Read(missing)} {
		if f.Err == nil {
			t.Errorf("%s is no error", f.Path)
		}
	}
}

func TestTildeWithoutAHome(t *testing.T) {
	f, err := Reader{CheckServer: testReader.CheckServer}.parse("/etc/f", []byte(changed("    ca: ca.crt\n", "")))
	if err != nil {
		t.Fatal(err)
	}
	err = Settings{Values: f.Clusters["prod"]}.CheckPaths()
	if err == nil || !strings.Contains(err.Error(), ":5: cert starts with ~") {
		t.Errorf("got %v", err)
	}
}

func TestUnprotectedFileIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "clusters.yaml")
	r := Reader{Unprotected: path}
	if f := r.Read(path); f.Exists() || f.Err != nil {
		t.Errorf("while it is absent: %+v", f)
	}
	if err := os.WriteFile(path, []byte(sample), 0o600); err != nil {
		t.Fatal(err)
	}
	f := r.Read(path)
	if len(f.Clusters) > 0 || f.Err == nil || !strings.Contains(f.Err.Error(), FileVariable) {
		t.Errorf("got %+v, want an error that names the variable", f)
	}
}
