package certs

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const year = 365 * 24 * time.Hour

func authority(t *testing.T) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "certs")
	if _, err := CreateCA(dir, "test", year); err != nil {
		t.Fatal(err)
	}
	return dir
}

func issue(t *testing.T, dir string, r Request) (Paths, *x509.Certificate) {
	t.Helper()
	if r.Lifetime == 0 {
		r.Lifetime = year
	}
	p, cert, err := Issue(dir, r)
	if err != nil {
		t.Fatal(err)
	}
	return p, cert
}

// Keys are for their owner alone, and nothing is replaced by accident.
func TestFiles(t *testing.T) {
	dir := authority(t)
	p, _ := issue(t, dir, Request{Name: "alice"})
	for name, want := range map[string]os.FileMode{
		dir: os.ModeDir | 0o700, p.Key: 0o600, p.Cert: 0o644, filepath.Join(dir, "ca.key"): 0o600, filepath.Join(dir, "ca.crt"): 0o644,
	} {
		if info, err := os.Stat(name); err != nil || info.Mode() != want {
			t.Errorf("%s: %v, %v; want %v", name, info.Mode(), err, want)
		}
	}
	before, _ := os.ReadFile(p.Key)
	if _, err := CreateCA(dir, "test", year); err == nil || !strings.Contains(err.Error(), "already") {
		t.Errorf("a second authority: %v", err)
	}
	if _, _, err := Issue(dir, Request{Name: "alice", Lifetime: year}); !errors.Is(err, ErrExists) {
		t.Errorf("a second certificate of that name: %v", err)
	}
	if after, _ := os.ReadFile(p.Key); string(after) != string(before) {
		t.Error("the key has changed")
	}
	issue(t, dir, Request{Name: "alice", Replace: true})
	if after, _ := os.ReadFile(p.Key); string(after) == string(before) {
		t.Error("the key has not changed")
	}
	if left, _ := filepath.Glob(filepath.Join(dir, ".new-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	if _, _, err := Issue(t.TempDir(), Request{Name: "bob", Lifetime: year}); err == nil || !strings.Contains(err.Error(), "dlm certs ca") {
		t.Errorf("without an authority: %v", err)
	}
}

func TestNamesAndHosts(t *testing.T) {
	dir := authority(t)
	_, server := issue(t, dir, Request{Name: "server", Hosts: []string{"A.example.", "10.0.0.1", "[fe80::1%eth0]", "a.example"}})
	for _, host := range []string{"a.example", "10.0.0.1", "fe80::1", "localhost", "127.0.0.1", "::1"} {
		if err := server.VerifyHostname(host); err != nil {
			t.Error(err)
		}
	}
	if len(server.DNSNames) != 2 {
		t.Errorf("names: %v", server.DNSNames)
	}
	p, billing := issue(t, dir, Request{Name: "spiffe://example.org/billing"})
	if NameOf(billing) != "spiffe://example.org/billing" || filepath.Base(p.Cert) != "example.org-billing.crt" {
		t.Errorf("%q in %s", NameOf(billing), p.Cert)
	}
	for _, bad := range []Request{
		{Name: ""},
		{Name: "../up"},
		{Name: "-v"},
		{Name: ".hidden"},
		{Name: "a\nb"},
		{Name: "ca", Replace: true},
		{Name: "CA"},
		{Name: "test"}, // the CA's
		{Name: strings.Repeat("x", 65)},
		{Name: "spiffe://"},
		{Name: "x", Hosts: []string{"a.example:50051"}},
		{Name: "x", Hosts: []string{"0.0.0.0"}},
		{Name: "x", Hosts: []string{"a b"}},
		{Name: "x", Hosts: []string{""}},
	} {
		bad.Lifetime = year
		if _, _, err := Issue(dir, bad); err == nil {
			t.Errorf("issued: %+v", bad)
		}
	}
}

// People save files in many ways. What does not work says why.
func TestFilesAsPeopleSaveThem(t *testing.T) {
	dir := authority(t)
	p, _ := issue(t, dir, Request{Name: "alice"})
	ca := filepath.Join(dir, "ca.crt")
	text := func(name string) string {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	write := func(content string) string {
		name := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	crlf := strings.NewReplacer("\n", "\r\n")
	for name, row := range map[string]struct {
		f   Files
		why string // "" = it works
	}{
		"as made":           {f: Files{ca, p.Cert, p.Key}},
		"line ends, BOM":    {f: Files{write("\ufeff" + crlf.Replace(text(ca))), write("\ufeff" + crlf.Replace(text(p.Cert))), write(crlf.Replace(text(p.Key)))}},
		"text before it":    {f: Files{CA: write("The authority of example.org\n\n" + text(ca))}},
		"two authorities":   {f: Files{CA: write(text(ca) + "\n" + text(ca))}},
		"in one file":       {f: Files{ca, write(text(p.Key) + text(p.Cert)), write(text(p.Key) + text(p.Cert))}},
		"truncated":         {Files{CA: write(text(ca) + text(ca)[:200])}, "only 1 of its 2"},
		"without its start": {Files{CA: write(text(ca) + text(ca)[200:])}, "only 1 of its 2"},
		"the CA first":      {Files{ca, write(text(ca) + text(p.Cert)), p.Key}, "begins with a CA"},
		"huge":              {Files{CA: write(strings.Repeat("x", 5<<20))}, "too large"},
		"UTF-16":            {Files{CA: write("\xff\xfe-\x00-\x00")}, "save it as UTF-8"},
		"DER":               {Files{CA: write("\x30\x82\x01\x01")}, "not PEM"},
		"empty":             {Files{CA: write("")}, "no PEM certificate"},
		"the key as CA":     {Files{CA: p.Key}, "no PEM certificate"},
		"exchanged":         {Files{ca, p.Key, p.Cert}, "private key"},
		"only half":         {Files{CA: ca, Cert: p.Cert}, "specify both"},
		"another's key":     {Files{ca, p.Cert, filepath.Join(dir, "ca.key")}, "does not match"},
		"a locked key":      {Files{ca, p.Cert, write("-----BEGIN ENCRYPTED PRIVATE KEY-----\nAA==\n-----END ENCRYPTED PRIVATE KEY-----\n")}, "password"},
		"no such file":      {Files{CA: filepath.Join(dir, "nothing")}, "no such file"},
		"a directory":       {Files{CA: dir}, "directory"},
		"damaged in there":  {Files{CA: write("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")}, "malformed"},
	} {
		_, err := Open(row.f, nil)
		if (row.why == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), row.why) {
			t.Errorf("%s: %v, want %q", name, err, row.why)
		}
	}
}

// What the files hold is used from the next look on, and what they held before while they cannot be read.
func TestChangedFiles(t *testing.T) {
	dir := authority(t)
	p, first := issue(t, dir, Request{Name: "alice"})
	var told []error
	s, err := Open(Files{filepath.Join(dir, "ca.crt"), p.Cert, p.Key}, func(err error) { told = append(told, err) })
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	s.now = func() time.Time { now = now.Add(lookEvery); return now }
	has := func(c *x509.Certificate) {
		t.Helper()
		if !s.Now().Own.Leaf.Equal(c) {
			t.Error("another certificate is in use")
		}
	}
	has(first)
	good, _ := os.ReadFile(p.Key)
	if err := os.WriteFile(p.Key, []byte("half of a k"), 0o600); err != nil {
		t.Fatal(err)
	}
	has(first)
	has(first)
	if err := os.WriteFile(p.Key, good, 0o600); err != nil {
		t.Fatal(err)
	}
	has(first)
	_, second := issue(t, dir, Request{Name: "alice", Replace: true})
	has(second)
	if err := os.Remove(p.Cert); err != nil {
		t.Fatal(err)
	}
	has(second)
	if len(told) != 4 || told[0] == nil || told[1] != nil || told[2] != nil || told[3] == nil {
		t.Errorf("told %v", told)
	}
}

// Each certificate that is refused is refused for what is wrong with it.
func TestJudge(t *testing.T) {
	dir, other := authority(t), authority(t)
	server, _ := issue(t, dir, Request{Name: "server", Hosts: []string{"a.example"}})
	s, err := Open(Files{filepath.Join(dir, "ca.crt"), server.Cert, server.Key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	set := s.Now()
	now := time.Now()
	for name, row := range map[string]struct {
		of     string
		r      Request
		at     time.Time
		client string // why it is refused as a client's; "" = it is not
		member string // the same for a member
	}{
		"client":                 {of: dir, r: Request{Name: "alice"}, at: now, member: "does not allow this key usage"},
		"client called a server": {of: dir, r: Request{Name: "server"}, at: now, member: "does not allow this key usage"},
		"server":                 {of: dir, r: Request{Name: "server", Hosts: []string{"b.example"}}, at: now},
		"another server":         {of: dir, r: Request{Name: "web", Hosts: []string{"b.example"}}, at: now, member: "the same name"},
		"stranger":               {of: other, r: Request{Name: "server", Hosts: []string{"a.example"}}, at: now, client: "unknown CA", member: "unknown CA"},
		"ended":                  {of: dir, r: Request{Name: "late"}, at: now.Add(2 * year), client: `"late" expired on `, member: "expired on"},
		"not begun":              {of: dir, r: Request{Name: "early"}, at: now.Add(-year), client: "check the clocks", member: "check the clocks"},
	} {
		_ = os.Remove(filepath.Join(row.of, row.r.Name+".crt")) // or its hosts would be kept
		row.r.Replace = true
		_, cert := issue(t, row.of, row.r)
		state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}}
		who, err := set.Client(state, row.at)
		if (row.client == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), row.client) || err == nil && who != row.r.Name {
			t.Errorf("%s as a client: %q, %v; want %q", name, who, err, row.client)
		}
		if _, err := set.Member(state, row.at); (row.member == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), row.member) {
			t.Errorf("%s as a member: %v, want %q", name, err, row.member)
		}
	}
	if _, err := set.Client(tls.ConnectionState{}, now); !errors.Is(err, ErrNone) {
		t.Errorf("nobody: %v", err)
	}
}

func TestLeft(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		lifetime, left time.Duration
		little         bool
	}{
		{year, 15 * 24 * time.Hour, false},
		{year, 13 * 24 * time.Hour, true},
		{year, -time.Hour, true},
		{time.Hour, 20 * time.Minute, false}, // they are made anew every half an hour
		{time.Hour, 14 * time.Minute, true},
	} {
		cert := &x509.Certificate{NotBefore: now.Add(c.left - c.lifetime), NotAfter: now.Add(c.left)}
		if left, little := Left(cert, now); left != c.left || little != c.little {
			t.Errorf("%v of %v: %v, %v", c.left, c.lifetime, left, little)
		}
	}
}

// A client is whom its certificate names, and nobody else whom a careless authority lets it spell.
func TestNameOf(t *testing.T) {
	for common, want := range map[string]string{
		"ci": "ci", "Zoë Builds": "Zoë Builds", "spiffe://example.org/ci": "", "ci\x00d2a84f4b8b650937": "", "ci\n": "", "ci\xff": "",
	} {
		if got := NameOf(&x509.Certificate{Subject: pkix.Name{CommonName: common}}); got != want {
			t.Errorf("%q is %q, want %q", common, got, want)
		}
	}
}
