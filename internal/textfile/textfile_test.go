package textfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRead(t *testing.T) {
	full := strings.Repeat("x", Limit)
	for name, c := range map[string]struct{ content, want, problem string }{
		"empty":        {},
		"plain":        {content: "a\r\nb\n", want: "a\r\nb\n"},
		"marked":       {content: "\xef\xbb\xbfa\n", want: "a\n"},
		"little":       {content: "\xff\xfea\x00", problem: "UTF-16"},
		"big":          {content: "\xfe\xff\x00a", problem: "UTF-16"},
		"at the limit": {content: full, want: full},
		"beyond it":    {content: full + "x", problem: "too large: the limit is 4 MiB"},
	} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := Read(file)
		if string(got) != c.want || (err == nil) != (c.problem == "") {
			t.Errorf("%s: got %.20q, %v", name, got, err)
		} else if err != nil && !(strings.Contains(err.Error(), file) && strings.Contains(err.Error(), c.problem)) {
			t.Errorf("%s: %q does not name the file and %q", name, err, c.problem)
		}
	}
}

func TestErrorNamesNonFile(t *testing.T) {
	dir := t.TempDir()
	if _, err := Read(dir); err == nil || !strings.Contains(err.Error(), dir) {
		t.Errorf("a directory: %v", err)
	}
	if _, err := Read(filepath.Join(dir, "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}

type endless struct{ read int }

func (e *endless) Read(b []byte) (int, error) {
	e.read += len(b)
	return len(b), nil
}

func TestEndlessInputIsReadOnlyToTheLimit(t *testing.T) {
	var in endless
	if _, err := ReadFrom(&in, "standard input"); !errors.Is(err, ErrTooLarge) || in.read != Limit+1 {
		t.Errorf("read %d bytes: %v", in.read, err)
	}
}
