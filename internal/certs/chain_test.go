package certs

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	_ "dlm/test/kit/seeded"
)

const serverAuth, clientAuth = x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth

// onDay returns a time in the tests' calendar.
func onDay(n int) time.Time { return time.Date(2030, 1, 1+n, 0, 0, 0, 0, time.UTC) }

// signed is a certificate as a third party issues it.
type signed struct {
	*x509.Certificate
	key    ed25519.PrivateKey
	issuer *signed // nil for a root
}

func sign(issuer *signed, template x509.Certificate) *signed {
	public, key, _ := ed25519.GenerateKey(rand.Reader)
	parent := &signed{Certificate: &template, key: key}
	if issuer != nil {
		parent = issuer
	}
	der, err := x509.CreateCertificate(rand.Reader, &template, parent.Certificate, public, parent.key)
	if err != nil {
		panic(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		panic(err)
	}
	return &signed{c, key, issuer}
}

func newCA(issuer *signed, name string, from, to int) *signed {
	return sign(issuer, x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: onDay(from), NotAfter: onDay(to), IsCA: true, BasicConstraintsValid: true})
}

// newLeaf has no common name.
func newLeaf(issuer *signed, host string, from, to int, uses ...x509.ExtKeyUsage) *signed {
	return sign(issuer, x509.Certificate{DNSNames: []string{host}, NotBefore: onDay(from), NotAfter: onDay(to), ExtKeyUsage: uses})
}

// presented is the chain without its root.
func (s *signed) presented() (chain []*x509.Certificate) {
	for ; s.issuer != nil; s = s.issuer {
		chain = append(chain, s.Certificate)
	}
	return chain
}

func (s *signed) state() tls.ConnectionState {
	return tls.ConnectionState{PeerCertificates: s.presented()}
}

func setOf(own *signed, trusted ...*signed) *Set {
	s := &Set{Own: &tls.Certificate{Leaf: own.Certificate}, presented: own.presented()}
	for _, ca := range trusted {
		s.Authorities = append(s.Authorities, ca.Certificate)
	}
	s.Roots = poolOf(s.Authorities)
	return s
}

// A server finds its certificate usable exactly when a peer with the same CA would accept it.
func TestUsableAgreesWithPeers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		from, to := rapid.SampledFrom([]int{0, 0, 0, 1, 4}), rapid.IntRange(5, 12)
		root := newCA(nil, "root", from.Draw(t, "from"), to.Draw(t, "to"))
		issuer := root
		for range rapid.IntRange(0, 2).Draw(t, "intermediates") {
			issuer = newCA(issuer, issuer.Subject.CommonName+"+", from.Draw(t, "from"), to.Draw(t, "to"))
		}
		uses := rapid.SampledFrom([][]x509.ExtKeyUsage{nil, {serverAuth}, {serverAuth, clientAuth}, {clientAuth}, {x509.ExtKeyUsageAny}})
		leaf := newLeaf(issuer, "dlm.example", from.Draw(t, "from"), to.Draw(t, "to"), uses.Draw(t, "uses")...)
		s, now := setOf(leaf, root), onDay(rapid.IntRange(0, 8).Draw(t, "now")).Add(time.Hour)

		usable := s.Usable(serverAuth, now)
		sameCA, refused := s.Member(leaf.state(), now)
		if (usable == nil) != (refused == nil) || sameCA != (refused == nil) {
			t.Fatalf("the server says %v, and its peer says %v, %v", usable, sameCA, refused)
		}
		if usable != nil {
			return
		}
		expiry := Expiry(s.Chain(now))
		if s.Usable(serverAuth, expiry) != nil {
			t.Fatalf("the chain is not usable until %v", expiry)
		}
		if _, err := s.Member(leaf.state(), expiry.Add(time.Second)); err == nil || !strings.Contains(err.Error(), "expired on "+day(expiry)) {
			t.Fatalf("after %v a peer says: %v", expiry, err)
		}
	})
}

// CAs are told apart by their keys: all of these have one name.
func TestMemberCertificates(t *testing.T) {
	roots := []*signed{newCA(nil, "dlm", 0, 9), newCA(nil, "dlm", 0, 9), newCA(nil, "dlm", 0, 9)}
	rapid.Check(t, func(t *rapid.T) {
		draw := func(name string) (root, leaf *signed) {
			root = rapid.SampledFrom(roots).Draw(t, "root")
			issuer := root
			if rapid.Bool().Draw(t, "intermediate") {
				issuer = newCA(root, "issuing", 0, 9)
			}
			return root, newLeaf(issuer, name, 0, 9, serverAuth)
		}
		name := rapid.SampledFrom([]string{"dlm.example", "dlm.example", "wiki.example"}).Draw(t, "name")
		ownRoot, own := draw("dlm.example")
		peerRoot, peer := draw(name)
		trusted := rapid.SliceOfN(rapid.SampledFrom(roots), 1, 4).Draw(t, "trusted")
		sameCA, err := setOf(own, trusted...).Member(peer.state(), onDay(1))
		if want := name == "dlm.example" && slices.Contains(trusted, peerRoot); (err == nil) != want || sameCA != (want && peerRoot == ownRoot) {
			t.Fatalf("same CA: %v, error: %v", sameCA, err)
		}
	})
}

func TestWarnings(t *testing.T) {
	root, other := newCA(nil, "root", 0, 9), newCA(nil, "staging", 0, 9)
	ours := newLeaf(root, "dlm.example", 0, 9)
	for want, s := range map[string]*Set{
		"":                        setOf(ours, root, root),
		`"*.example" too`:         setOf(newLeaf(root, "*.example", 0, 9), root),
		`trusts the CA "staging"`: setOf(ours, root, other),
		"not signed by a CA in":   setOf(ours, other),
	} {
		got := strings.Join(s.Warnings(false, onDay(1)), "\n")
		if !strings.Contains(got, want) || (want == "") != (got == "") || want != "" && !strings.Contains(got, "--peer-secret") {
			t.Errorf("got %q, want %q and its remedy", got, want)
		}
		if got := s.Warnings(true, onDay(1)); len(got) > 0 {
			t.Errorf("with a peer secret: %q", got)
		}
	}
}

func pemOf(all ...*x509.Certificate) (text []byte) {
	for _, c := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// No way of joining two CA files loses one of them.
func TestConcatenatedCAs(t *testing.T) {
	a, b := string(pemOf(newCA(nil, "a", 0, 9).Certificate)), string(pemOf(newCA(nil, "b", 0, 9).Certificate))
	for name, text := range map[string]string{
		"no line end":      strings.TrimSpace(a) + b,
		"byte order marks": "\ufeff" + a + "\ufeff" + b,
		"CR":               a + strings.ReplaceAll(b, "\n", "\r"),
		"indented":         a + "  " + strings.ReplaceAll(b, "\n", "\n  "),
		"one disabled":     a + b + "# " + strings.ReplaceAll(b, "\n", "\n# "),
	} {
		file := filepath.Join(t.TempDir(), "ca.crt")
		must(t, os.WriteFile(file, []byte(text), 0o600))
		if all, _, err := readCertificates(file); len(all) != 2 {
			t.Errorf("%s: %d certificates, %v", name, len(all), err)
		}
	}
}

// volume is a Kubernetes Secret: each file is a link into ..data, which links to the current version.
type volume struct {
	t     *testing.T
	dir   string
	store *Store
	now   time.Time
	told  []error
}

func mount(t *testing.T, leaf *signed) *volume {
	v := &volume{t: t, dir: t.TempDir(), now: onDay(1)}
	v.update(leaf)
	link := func(name string) string {
		must(t, os.Symlink(filepath.Join("..data", name), filepath.Join(v.dir, name)))
		return filepath.Join(v.dir, name)
	}
	var err error
	v.store, err = OpenServer(Files{link("ca.crt"), link("tls.crt"), link("tls.key")}, func(_ *Set, err error) { v.told = append(v.told, err) })
	must(t, err)
	v.store.now = func() time.Time { v.now = v.now.Add(lookEvery); return v.now }
	return v
}

// update gives all versions the same modification time, so that only the swap shows.
func (v *volume) update(leaf *signed) {
	version, err := os.MkdirTemp(v.dir, "..version")
	must(v.t, err)
	key, err := x509.MarshalPKCS8PrivateKey(leaf.key)
	must(v.t, err)
	for name, text := range map[string][]byte{
		"ca.crt": pemOf(leaf.issuer.Certificate), "tls.crt": pemOf(leaf.Certificate), "tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	} {
		text = append(text, strings.Repeat("\n", 2048-len(text))...)
		must(v.t, os.WriteFile(filepath.Join(version, name), text, 0o600), os.Chtimes(filepath.Join(version, name), onDay(0), onDay(0)))
	}
	must(v.t, os.Symlink(filepath.Base(version), filepath.Join(v.dir, "..next")), os.Rename(filepath.Join(v.dir, "..next"), filepath.Join(v.dir, "..data")))
}

// uses checks the certificate in use, and that there was one report since the last check, with the text.
func (v *volume) uses(leaf *signed, report string) {
	v.t.Helper()
	for range 3 {
		if !v.store.Now().Own.Leaf.Equal(leaf.Certificate) {
			v.t.Fatalf("another certificate is in use; reports: %v", v.told)
		}
	}
	if len(v.told) != 1 || (v.told[0] == nil) != (report == "") || report != "" && !strings.Contains(v.told[0].Error(), report) {
		v.t.Fatalf("reports: %v, want %q", v.told, report)
	}
	v.told = nil
}

func TestReload(t *testing.T) {
	root := newCA(nil, "root", -9, 99)
	leaf := func(from, to int, use x509.ExtKeyUsage) *signed { return newLeaf(root, "dlm.example", from, to, use) }
	v := mount(t, leaf(0, 9, serverAuth))
	good := leaf(0, 9, serverAuth)
	v.update(good)
	v.uses(good, "")

	v.update(leaf(-2, -1, serverAuth))
	v.uses(good, `tls.crt: the certificate of "dlm.example" expired on 2029-12-31`)
	v.update(leaf(0, 9, clientAuth))
	v.uses(good, "needs the extended key usage serverAuth")
	v.update(newLeaf(newCA(nil, "old", -9, -1), "dlm.example", 0, 9))
	v.uses(good, "ca.crt: no CA certificate is valid")

	early := leaf(3, 20, serverAuth)
	v.update(early)
	v.uses(good, "check the clocks")
	v.now = onDay(3) // the files stay as they are
	v.uses(early, "")
}

func TestOverwriteKeepsHosts(t *testing.T) {
	dir := authority(t)
	_, first := issue(t, dir, Request{Name: "server", Hosts: []string{"a.example", "10.0.0.3"}})
	_, renewed := issue(t, dir, Request{Name: "server", Replace: true})
	if !slices.Equal(Hosts(renewed), Hosts(first)) || !allows(renewed, serverAuth) {
		t.Errorf("the hosts were %v, and are %v", Hosts(first), Hosts(renewed))
	}
	if _, moved := issue(t, dir, Request{Name: "server", Hosts: []string{"b.example"}, Replace: true}); moved.VerifyHostname("a.example") == nil {
		t.Errorf("new hosts do not replace the old ones: %v", Hosts(moved))
	}
}
