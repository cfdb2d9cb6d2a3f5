package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestSite(t *testing.T) {
	args := []string{"--data", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0", "--site"}
	for _, site := range []string{"locks", "locks", ""} {
		s := launch(t, nil, append(args, site)...)
		s.log.waitFor(t, "msg=serving")
		s.stop()
	}
	code, _, said := command(nil, append(args, "drill")...)
	if code != exitFailed || !strings.Contains(said, `a copy from the site "locks"`) {
		t.Errorf("exit code %d: %s", code, said)
	}
}
