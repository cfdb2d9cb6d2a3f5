package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dlm/grpcserver"
)

// TestSecretFromAnyEditor: members prove to each other that they have the same secret, whatever their editors have put around it.
func TestSecretFromAnyEditor(t *testing.T) {
	const secret = "0123456789abcdef"
	file := filepath.Join(t.TempDir(), "secret")
	for text, want := range map[string]string{
		secret: "", secret + "\n": "", "\xef\xbb\xbf" + secret + "\r\n": "",
		"\xff\xfe0\x001\x00":     "save it as UTF-8",
		secret + "\nor\nshort\n": "secret 2 of 2 has 5 bytes",
		"short\n":                "has 5 bytes, at least 16",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var o grpcserver.Options
		err := settings{peerSecret: file}.group(&o)
		if want == "" && (err != nil || string(o.PeerSecret) != secret) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %q, %v; want %q", text, o.PeerSecret, err, want)
		}
	}
}
