package main

import (
	"bytes"
	"context"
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

// A template with an unset variable must not start a server with less protection, and a member needs
// an address that the others can connect to.
func TestRefusesEmptyOrUnusableSettings(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	refused := func(want string, env environment, args ...string) {
		t.Helper()
		var out bytes.Buffer
		ended, cancel := context.WithCancel(t.Context()) // a server that does start stops at once
		cancel()
		code := run(ended, append(args, "--listen=127.0.0.1:0"), env, &out, &out)
		if code != exitUsage || !strings.Contains(out.String(), want) {
			t.Errorf("%q %q: exit code %d, %s", env, args, code, &out)
		}
	}
	for _, flag := range []string{"join", "peer-secret", "tls-cert", "tls-key", "tls-client-ca"} {
		refused(envName(flag)+") is empty", nil, "--"+flag, "")
		refused(envName(flag)+") is empty", environment{envName(flag): ""})
	}
	refused("is empty", environment{"DLM_SERVER_JOIN": "127.0.0.1:1"}, "--join=")
	refused("--join must be HOST:PORT", nil, "--join=,")
	refused("directory", nil, "--data=")
	for _, address := range []string{"0.0.0.0:1", "[::]:1", ":1", "127.0.0.1:0"} {
		refused("--advertise "+address, nil, "--advertise", address, "--join=127.0.0.1:1")
	}
	if made, _ := os.ReadDir(dir); len(made) > 0 {
		t.Errorf("it has created %v", made)
	}
}
