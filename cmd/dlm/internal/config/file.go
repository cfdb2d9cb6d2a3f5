package config

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// FileVariable names a file to read instead of the user's and the machine's.
	FileVariable = "DLM_CLUSTERS_FILE"
	// MachineFile is the file for all users.
	MachineFile = "/etc/dlm/clusters.yaml"

	maxFileBytes = 64 << 10
)

// File is what a configuration file says.
type File struct {
	Path     string
	Default  Value
	Clusters map[string]Values
	// Absent says why no file is visible at Path. That is no error, even if permission is denied: an
	// inaccessible directory, such as another user's home, may well contain no such file.
	Absent error
	// Err is set if the file is unreadable or wrong. It fails only a command that depends on the file.
	Err error
}

// Exists reports whether there is a file, even an invalid one.
func (f File) Exists() bool { return f.Absent == nil }

// MayMatter reports whether the file has clusters, or may have some that dlm cannot read.
func (f File) MayMatter() bool {
	return len(f.Clusters) > 0 || f.Err != nil || errors.Is(f.Absent, fs.ErrPermission)
}

// Summary names the file and its clusters.
func (f File) Summary() string {
	switch {
	case f.Err != nil:
		return f.Err.Error()
	case f.Absent != nil:
		return fmt.Sprintf("%s: %v", f.Path, f.Absent)
	case len(f.Clusters) == 0:
		return f.Path + " has no clusters"
	}
	return f.Path + " has " + strings.Join(slices.Sorted(maps.Keys(f.Clusters)), ", ")
}

// Paths returns where the files may be, the user's first. It ignores a relative directory, which would
// make the cluster depend on the working directory.
func Paths(env map[string]string, home string) []string {
	if path, named := env[FileVariable]; named {
		return []string{path}
	}
	for _, dir := range []string{env["XDG_CONFIG_HOME"], filepath.Join(home, ".config")} {
		if filepath.IsAbs(dir) {
			return []string{filepath.Join(dir, "dlm", "clusters.yaml"), MachineFile}
		}
	}
	return []string{MachineFile}
}

// Reader reads configuration files.
type Reader struct {
	Home        string // replaces ~; empty if the user has no home directory
	Required    bool   // a missing file is an error
	CheckServer func(address string) error
	// Unprotected is the absolute path of a file that any user can create, or empty. Its creator could
	// direct others' commands, and their access tokens, to any server. If it exists it is an error,
	// because ignoring it could silently select another cluster.
	Unprotected string
}

// Read reads the file at an absolute path.
func (r Reader) Read(path string) File {
	if path == "" {
		return File{Err: errors.New(FileVariable + " is empty; name a file, or unset it")}
	}
	// Lstat, because a dangling link is a file that somebody meant to be used.
	if _, err := os.Lstat(path); err != nil && !r.Required {
		return File{Path: path, Absent: withoutPath(err)}
	}
	if path == r.Unprotected {
		return File{Path: path, Err: fmt.Errorf("%s is not read, because any user can create that directory; "+
			"move the file to where only you or an administrator can change it, and name it in %s", path, FileVariable)}
	}
	data, err := readLimited(path)
	if err != nil {
		return File{Path: path, Err: fmt.Errorf("cannot read %s: %w", path, withoutPath(err))}
	}
	f, err := r.parse(path, data)
	if err != nil {
		return File{Path: path, Err: err}
	}
	return f
}

func readLimited(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("it is larger than %d KiB", maxFileBytes>>10)
	}
	return data, err
}

// CheckPaths fails if a configuration file names a credential file that cannot be read. Its error gives
// only the line. Later errors would quote the path, which may be a pasted secret.
func (s Settings) CheckPaths() error {
	for _, k := range CredentialFiles {
		v := s.Values[k]
		if !v.InFile {
			continue
		}
		if v.Text == "" {
			return fmt.Errorf("%s: %s starts with ~, but this user has no home directory; set HOME", v.Source, k)
		}
		err := checkReadable(v.Text)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s: %s names no existing file; a relative path starts at this file's directory, "+
				"and variables are not expanded", v.Source, k)
		}
		if err != nil {
			return fmt.Errorf("%s: cannot read the file that %s names: %w", v.Source, k, withoutPath(err))
		}
	}
	return nil
}

func checkReadable(path string) error {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return err // opening a pipe would disturb its writer
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return f.Close()
}

func withoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}
