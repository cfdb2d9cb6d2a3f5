package githubtoken

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// File is a token file in a private directory. It always has a whole token: the newest of its source.
// Its modification time is when that token expires by this machine's clock.
//
// A nil *File stands for no file.
type File struct {
	path    string
	stop    func()
	running sync.WaitGroup
}

// Keep creates a file, and keeps it fresh until Remove. The source must have a token. Keep calls warn
// when the token in the file has expired, once for each such token.
func (s *Source) Keep(warn func(error)) (*File, error) {
	dir, err := privateDirectory()
	if err != nil {
		return nil, fmt.Errorf("cannot create the job's token file: %w; set TMPDIR to a writable directory", err)
	}
	stopped := make(chan struct{})
	f := &File{path: filepath.Join(dir, "token"), stop: sync.OnceFunc(func() { close(stopped) })}
	s.followJobFile()
	first, _, _ := s.state()
	if err := f.write(first); err != nil {
		f.Remove()
		return nil, err
	}
	f.running.Go(func() { f.follow(s, first, stopped, warn) })
	return f, nil
}

// privateDirectory prefers the directory that GitHub's runner empties after each job, because the
// runner may kill both dlm and its watchdog.
func privateDirectory() (dir string, err error) {
	const pattern = "dlm-token-"
	if parent := os.Getenv("RUNNER_TEMP"); filepath.IsAbs(parent) {
		if dir, err = os.MkdirTemp(parent, pattern); err == nil {
			return dir, nil
		}
	}
	parent, err := filepath.Abs(os.TempDir())
	if err != nil {
		return "", err
	}
	return os.MkdirTemp(parent, pattern)
}

// follow writes each new token, and repeats a write that has failed.
func (f *File) follow(s *Source, written token, stopped <-chan struct{}, warn func(error)) {
	warnedOf := ""
	for {
		newest, changed, err := s.state()
		if newest.text != written.text {
			if err = f.write(newest); err == nil {
				written = newest
			}
		}
		if err != nil && !written.valid() && warnedOf != written.text {
			warnedOf = written.text
			warn(fmt.Errorf("the job's token has expired, so it keeps its locks but can take no others: %w", err))
		}
		select {
		case <-changed:
		case <-time.After(tick):
		case <-stopped:
			return
		}
	}
}

// write replaces the file atomically. It does not sync, because no job outlives a crash of the machine.
func (f *File) write(t token) error {
	next := nextPath(f.path)
	err := os.WriteFile(next, []byte(t.text+"\n"), 0o600)
	if err == nil {
		err = os.Chtimes(next, time.Time{}, t.expires)
	}
	if err == nil {
		err = os.Rename(next, f.path)
	}
	if err != nil {
		return fmt.Errorf("cannot write the job's token file: %w", err)
	}
	return nil
}

func nextPath(path string) string { return path + ".new" }

// readFile returns the token in a File, or the zero token.
func readFile(path string) token {
	f, err := os.Open(path)
	if err != nil {
		return token{}
	}
	defer f.Close()
	info, statErr := f.Stat()
	content, readErr := io.ReadAll(io.LimitReader(f, maxResponseBytes))
	text := strings.TrimSpace(string(content))
	if _, isJWT := claimsOf(text); !isJWT || errors.Join(statErr, readErr) != nil {
		return token{}
	}
	return token{text, info.ModTime()}
}

// Path returns the file's path, or "" if there is no file.
func (f *File) Path() string {
	if f == nil {
		return ""
	}
	return f.path
}

// Remove deletes the file and its directory. It may be called again.
func (f *File) Remove() {
	if f == nil {
		return
	}
	f.stop()
	f.running.Wait()
	RemoveFile(f.path)
}

// RemoveFile deletes what a killed process has left of the File at this path. An empty path is no file.
func RemoveFile(path string) {
	if path == "" {
		return
	}
	for _, name := range []string{path, nextPath(path), filepath.Dir(path)} {
		_ = os.Remove(name)
	}
}
