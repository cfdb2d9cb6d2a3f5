package wholefile

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func refuse(err error) func(string, string) error { return func(string, string) error { return err } }

func neverOver(from, to string) error {
	if _, err := os.Lstat(to); err == nil {
		return fs.ErrExist
	}
	return os.Rename(from, to)
}

var shares = map[string]calls{
	"local disk":     system,
	"no links":       {refuse(syscall.EPERM), renameNew, os.Rename},
	"plain rename":   {refuse(syscall.ENOSYS), refuse(syscall.EINVAL), os.Rename},
	"no rename over": {refuse(syscall.ENOSYS), refuse(syscall.EINVAL), neverOver},
}

type files = map[string]string

// publish renames temp to name in a directory that holds before, and compares what is left.
func publish(t *testing.T, c calls, replace bool, before, after files) error {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range before {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	result := c.publish("temp", "name", replace)
	got := files{}
	names, _ := filepath.Glob("*")
	for _, name := range names {
		b, _ := os.ReadFile(name)
		got[name] = string(b)
	}
	if !maps.Equal(got, after) {
		t.Errorf("%v became %v, want %v (%v)", before, got, after, result)
	}
	return result
}

func TestPublish(t *testing.T) {
	fresh, taken, done := files{"temp": "new"}, files{"temp": "new", "name": "old"}, files{"name": "new"}
	for share, c := range shares {
		t.Run(share, func(t *testing.T) {
			if err := errors.Join(publish(t, c, false, fresh, done), publish(t, c, true, fresh, done), publish(t, c, true, taken, done)); err != nil {
				t.Error(err)
			}
			if err := publish(t, c, false, taken, taken); !errors.Is(err, fs.ErrExist) {
				t.Errorf("over an existing file: %v", err)
			}
		})
	}
}

// A second caller arrives between the first one's look and its rename.
func TestClaimKeepsOthersOut(t *testing.T) {
	c := shares["plain rename"]
	c.rename = func(from, to string) error {
		if err := shares["plain rename"].publish("other", to, false); err == nil || !strings.Contains(err.Error(), ".name.claim") {
			t.Errorf("the second caller got %v", err)
		}
		return os.Rename(from, to)
	}
	if err := publish(t, c, false, files{"temp": "1", "other": "2"}, files{"name": "1", "other": "2"}); err != nil {
		t.Error(err)
	}
}

func TestFailedReplaceKeepsTheOldFile(t *testing.T) {
	c := shares["no rename over"]
	left := files{"temp": "new", "name": "old", "name.replaced": "older"}
	if err := publish(t, c, true, left, left); err == nil {
		t.Error("it ignored what an interrupted attempt had left")
	}
	c.rename = func(from, to string) error {
		if _, err := os.Lstat(to); err != nil && from == "temp" {
			return syscall.EIO
		}
		return neverOver(from, to)
	}
	taken := files{"temp": "new", "name": "old"}
	if err := publish(t, c, true, taken, taken); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v", err)
	}
}
