package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

// lookEvery is the shortest interval between a Store's checks for changed files.
const lookEvery = time.Second

// Store has what the files hold now. It checks them for changes when it is asked, so replacing the
// files rotates the certificate. While the new files cannot be used, it keeps the previous set and
// tries again at every check: the key file may become readable, or a certificate valid, without any
// change in a file's size or modification time.
//
// Its methods may be called by any goroutine.
type Store struct {
	files Files
	use   x509.ExtKeyUsage
	now   func() time.Time
	tell  func(*Set, error)

	mu      sync.Mutex
	looked  time.Time
	stamps  []os.FileInfo // of the files when they were last read
	failure string        // why that read was not used, or ""
	set     *Set
}

// Open reads a client's files. tell, which may be nil, is called after each reload: with nil, or with
// the reason why the previous files are still in use. A failure is reported once, however often it is
// retried.
func Open(f Files, tell func(error)) (*Store, error) {
	return open(f, x509.ExtKeyUsageClientAuth, func(_ *Set, err error) {
		if tell != nil {
			tell(err)
		}
	})
}

// OpenServer reads a server's files. tell is called after each reload, with the set that is then in
// use, and with nil or the reason why the previous files are still in use.
func OpenServer(f Files, tell func(*Set, error)) (*Store, error) {
	return open(f, x509.ExtKeyUsageServerAuth, tell)
}

func open(f Files, use x509.ExtKeyUsage, tell func(*Set, error)) (*Store, error) {
	s := &Store{files: f, use: use, now: time.Now, tell: tell}
	s.looked, s.stamps = s.now(), s.look()
	set, err := f.read()
	// A command may start between the replacement of the key and that of the certificate, and has
	// no previous set to fall back on.
	for pause := time.Millisecond; errors.As(err, new(pairError)) && pause < lookEvery/2; pause *= 2 {
		time.Sleep(pause)
		set, err = f.read()
	}
	s.set = set
	return s, err
}

// Now returns the current set. It first reloads the files if they have changed, at most once in
// lookEvery.
func (s *Store) Now() *Set {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if now.Sub(s.looked).Abs() < lookEvery {
		return s.set
	}
	stamps := s.look()
	changed := !slices.EqualFunc(stamps, s.stamps, sameFile)
	if s.looked, s.stamps = now, stamps; !changed && s.failure == "" {
		return s.set
	}
	next, err := s.files.read()
	if err == nil {
		if err = next.mayReplace(s.set, s.use, now); err != nil {
			err = fmt.Errorf("%s: %w", s.files.nameOf(err), err)
		}
	}
	switch {
	case err == nil:
		s.set, s.failure = next, ""
		s.tell(s.set, nil)
	case changed || err.Error() != s.failure:
		s.failure = err.Error()
		s.tell(s.set, err)
	}
	return s.set
}

// look returns the current metadata of the files. It follows symbolic links, so it notices when
// Kubernetes swaps the directory behind a Secret.
func (s *Store) look() (stamps []os.FileInfo) {
	for _, name := range []string{s.files.CA, s.files.Cert, s.files.Key} {
		info, _ := os.Stat(name) // reading the file gives the error
		stamps = append(stamps, info)
	}
	return stamps
}

func sameFile(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
