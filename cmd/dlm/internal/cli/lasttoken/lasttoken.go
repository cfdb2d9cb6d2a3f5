// Package lasttoken passes the JWTs that a script's session has last used on to the script's next
// command. The token file may be replaced in between. If the issuer is down then, the cluster cannot
// verify the new JWT, and only the previous one keeps the session alive.
//
// The JWTs are saved in a private file, called the copy. Errors are ignored, because the copy is needed
// only during such an outage.
package lasttoken

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dlm/internal/jwttext"
)

const (
	// maxTokens is 2 because a command with an unanswered request cannot tell which of two JWTs the
	// session now uses.
	maxTokens = 2
	// outageAllowance is how long a copy is kept after the session's lease would have ended, because an
	// outage of the cluster extends that lease.
	outageAllowance = time.Hour
)

// A Store is the copy for one session and one source of JWTs. Each source has its own copy, because it
// may belong to another identity.
type Store struct {
	Source  string // such as the absolute path of a token file
	Session uint64
}

func directory() string {
	parent := os.Getenv("XDG_RUNTIME_DIR")
	if !filepath.IsAbs(parent) || !isPrivate(parent) {
		parent = os.TempDir()
	}
	return filepath.Join(parent, fmt.Sprint("dlm-tokens-", os.Geteuid()))
}

// path returns the file of the copy. It is not usable if another user could read or replace that file.
func (s Store) path() (path string, usable bool) {
	if s.Source == "" || s.Session == 0 {
		return "", false
	}
	hash, dir := sha256.Sum256([]byte(s.Source)), directory()
	return filepath.Join(dir, fmt.Sprintf("%d-%x", s.Session, hash[:8])), isPrivate(dir)
}

func onlyJWTs(tokens []string) []string {
	isOther := func(token string) bool { return !jwttext.Contains(token) }
	tokens = slices.DeleteFunc(slices.Clone(tokens), isOther)
	return tokens[:min(len(tokens), maxTokens)]
}

// Load returns what was last saved.
func (s Store) Load() []string {
	path, usable := s.path()
	if !usable {
		return nil
	}
	text, _ := os.ReadFile(path)
	return onlyJWTs(strings.Fields(string(text)))
}

// Save stores those of tokens that are JWTs. It sets the copy's modification time to the end of a lease
// of length ttl, and deletes the copies that are outdated by that measure.
func (s Store) Save(tokens []string, ttl time.Duration) {
	if tokens = onlyJWTs(tokens); len(tokens) == 0 {
		return
	}
	_ = os.Mkdir(directory(), 0o700)
	path, usable := s.path()
	if !usable {
		return
	}
	removeOutdated(filepath.Dir(path))
	temporary, leaseEnd := fmt.Sprint(path, ".", os.Getpid()), time.Now().Add(ttl)
	defer os.Remove(temporary)
	if os.WriteFile(temporary, []byte(strings.Join(tokens, "\n")), 0o600) == nil {
		_ = os.Chtimes(temporary, leaseEnd, leaseEnd)
		_ = os.Rename(temporary, path)
	}
}

// Remove deletes the copy.
func (s Store) Remove() {
	if path, usable := s.path(); usable {
		_ = os.Remove(path)
	}
}

func removeOutdated(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > outageAllowance {
			_ = os.Remove(filepath.Join(dir, entry.Name()))
		}
	}
}
