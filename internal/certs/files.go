// Package certs loads TLS certificates, verifies those of peers, and issues new ones.
//
//	Files --Open--> Store --Now--> Set --+--> ServerConfig, ClientConfig   what crypto/tls needs
//	                  ^                  +--> Client, Member               the identity of the peer
//	                  changed files
//
// A Store checks its files for changes when a connection is made, so replacing the files rotates
// the certificate. If it cannot load them, it keeps the previous ones.
package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"dlm/internal/textfile"
)

// Files are names of files in PEM. Which of them are needed depends on who asks.
type Files struct {
	CA   string // certificates of the authorities by which others are judged; "" = the system's
	Cert string // our own certificate, with those between it and its authority behind it; "" = none
	Key  string // its private key
}

// Set is what the files held at one time.
type Set struct {
	Roots       *x509.CertPool      // nil: the system's
	Authorities []*x509.Certificate // what Roots is made of
	Own         *tls.Certificate    // with its Leaf; nil if there is none
}

// lookEvery bounds how often a Store looks whether files have changed.
const lookEvery = time.Second

// Store has what the files hold now. Its methods may be called by any goroutine.
type Store struct {
	files Files
	now   func() time.Time
	tell  func(error)

	mu     sync.Mutex
	looked time.Time
	stamps [3]stamp
	set    *Set
}

// stamp tells a file from the one that had its name before.
type stamp struct {
	size     int64
	modified time.Time
	file     os.FileInfo
}

func (s stamp) same(o stamp) bool {
	return s.size == o.size && s.modified.Equal(o.modified) && (s.file == nil) == (o.file == nil) && (s.file == nil || os.SameFile(s.file, o.file))
}

// Open reads the files. Later tell hears of each time that they had changed: nil, or why what they held before is still used.
func Open(f Files, tell func(error)) (*Store, error) {
	s := &Store{files: f, now: time.Now, tell: tell}
	s.looked, s.stamps = s.now(), s.look()
	set, err := f.read()
	s.set = set
	return s, err
}

// Now is what the files hold.
func (s *Store) Now() *Set {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if now.Sub(s.looked).Abs() < lookEvery {
		return s.set
	}
	s.looked = now
	stamps := s.look()
	if changed := !stamps[0].same(s.stamps[0]) || !stamps[1].same(s.stamps[1]) || !stamps[2].same(s.stamps[2]); !changed {
		return s.set
	}
	s.stamps = stamps // what cannot be read now is read when it has changed once more: a key may come after its certificate
	set, err := s.files.read()
	if err == nil {
		s.set = set
	}
	if s.tell != nil {
		s.tell(err)
	}
	return s.set
}

func (s *Store) look() (stamps [3]stamp) {
	for i, name := range []string{s.files.CA, s.files.Cert, s.files.Key} {
		if info, err := os.Stat(name); err == nil {
			stamps[i] = stamp{info.Size(), info.ModTime(), info}
		}
	}
	return stamps
}

func (f Files) read() (*Set, error) {
	s := &Set{}
	if f.CA != "" {
		all, err := readCertificates(f.CA)
		if err != nil {
			return nil, err
		}
		s.Roots, s.Authorities = x509.NewCertPool(), all
		for _, c := range all {
			s.Roots.AddCert(c)
		}
	}
	if f.Cert == "" && f.Key == "" {
		return s, nil
	}
	if f.Cert == "" || f.Key == "" {
		return nil, errors.New("specify both the certificate and its private key")
	}
	own, err := readPair(f.Cert, f.Key)
	if err != nil {
		return nil, err
	}
	s.Own = &own
	return s, nil
}

func readPair(certFile, keyFile string) (pair tls.Certificate, err error) {
	chain, err := readPEM(certFile)
	if err != nil {
		return pair, err
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return pair, err
	}
	if bytes.Contains(key, []byte("ENCRYPTED")) {
		return pair, fmt.Errorf("%s: the key is password-protected; decrypt it with 'openssl pkey -in %s -out FILE'", keyFile, keyFile)
	}
	if pair, err = tls.X509KeyPair(chain, key); err != nil {
		return pair, fmt.Errorf("%s with %s: %w", certFile, keyFile, err)
	}
	return pair, nil
}

func readPEM(name string) ([]byte, error) {
	b, err := textfile.Read(name)
	if err == nil && len(b) > 0 && b[0] == 0x30 && !bytes.Contains(b, []byte("-----BEGIN")) {
		err = fmt.Errorf("%s is in DER format, not PEM; convert a certificate with 'openssl x509 -inform der -in %s -out FILE'", name, name)
	}
	return b, err
}

func readCertificates(name string) (all []*x509.Certificate, err error) {
	b, err := readPEM(name)
	if err != nil {
		return nil, err
	}
	for {
		var block *pem.Block
		if block, b = pem.Decode(b); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		all = append(all, c)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s contains no PEM certificate (-----BEGIN CERTIFICATE-----)", name)
	}
	return all, nil
}
