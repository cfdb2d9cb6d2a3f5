package grpcserver

import (
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
	"dlm/test/kit/testsize"
)

// The members' wall clocks are a day apart, and each of them leads in turn: leases go on, and tokens grow.
func TestWallClocksADayApart(t *testing.T) {
	testsize.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var all []*comrade
	var join []string
	for _, ahead := range []time.Duration{0, -24 * time.Hour, 24 * time.Hour} {
		l, err := rig.Listen()
		if err != nil {
			t.Fatal(err)
		}
		m := newMember(t, t.TempDir(), l, join...)
		m.o.Date = func() time.Time { return time.Now().Add(ahead) }
		m.run(l)
		<-m.started
		all = append(all, m)
		join = []string{all[0].address}
	}
	c, err := client.Dial(all[0].address, client.WithServers(all[1].address, all[2].address))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, m := range all {
		for m.voters() != 3 && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
	}
	began := time.Now() // before the request from which the first lease counts
	s, err := c.OpenSession(ctx, client.WithTTL(30*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	held, err := s.Lock(ctx, "held")
	if err != nil {
		t.Fatal(err)
	}
	last := held.Token()
	first, _ := s.LeaseEnd()
	for range 2 {
		for _, m := range all {
			to := m.server().self.Member
			for led := uint64(0); led != to; {
				members, err := c.Members(ctx)
				if err != nil {
					t.Fatal(err)
				}
				for _, o := range members {
					if o.GetLeads() {
						led = o.GetMember().GetId()
					}
				}
				if led != to {
					if err := c.TransferLead(ctx, led, to, "a test"); err != nil && ctx.Err() != nil {
						t.Fatal(err)
					}
				}
			}
			l, err := s.Lock(ctx, "next")
			if err != nil {
				t.Fatal(err)
			}
			if end, ok := s.LeaseEnd(); !held.Held() || l.Token() <= last || l.Token() > last+10 || !ok || end < first || end > first+time.Since(began)+time.Second {
				t.Errorf("held: %v; token %d after %d; the lease is %v longer than the first one, %v", held.Held(), l.Token(), last, end-first, ok)
			}
			last = l.Token()
			if err := l.Unlock(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// dated are the functions that may read the date, or pass it on, and what for. Everything else goes by Options.Clock, or measures how long
// something takes.
var dated = map[string]string{
	"now":              "the present on the time axis of the history",
	"wallMillis":       "the first token, also after a restart, and the dates in the history",
	"restore":          "the first token",
	"refuse":           "how often the log speaks of it",
	"WatchExpiry":      "certificates end on a date",
	"OpenCertificates": "reports a certificate that has expired",
	"Collect":          "certificates end on a date",
	"encrypt":          "certificates end on a date",
	"prover":           "certificates end on a date",
	"failed":           "how long ago a connection ended",
	"warnDispute":      "how often the log speaks of it",
	"getsDetailWith":   "credentials expire on a date",
	"admit":            "credentials expire on a date",
	"checkValid":       "credentials expire on a date",
}

func TestNothingElseUsesTheWallClock(t *testing.T) {
	found := map[string]bool{}
	for _, pattern := range []string{"*.go", "web/*.go", "offline/*.go", "internal/*/*.go"} {
		names, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range file.Decls {
				if f, ok := d.(*ast.FuncDecl); ok && f.Body != nil && readsDate(f.Body) {
					if found[f.Name.Name] = true; dated[f.Name.Name] == "" {
						t.Errorf("%s: %s reads the date", name, f.Name.Name)
					}
				}
			}
		}
	}
	if !maps.EqualFunc(found, dated, func(bool, string) bool { return true }) {
		t.Errorf("%v read the date, and %v are listed", slices.Sorted(maps.Keys(found)), slices.Sorted(maps.Keys(dated)))
	}
}

// readsDate finds time.Now() as an argument, and what makes a number or a text of a time.
func readsDate(body ast.Node) (reads bool) {
	ast.Inspect(body, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		for _, a := range call.Args {
			if c, ok := a.(*ast.CallExpr); ok && isNow(c) {
				reads = true
			}
		}
		if s, ok := call.Fun.(*ast.SelectorExpr); ok {
			from, _ := s.X.(*ast.Ident)
			switch s.Sel.Name {
			case "Unix", "UnixMilli", "UnixMicro", "UnixNano", "UTC", "Local", "Weekday", "YearDay":
				reads = reads || from == nil || from.Name != "time"
			}
		}
		return true
	})
	return reads
}

func isNow(c *ast.CallExpr) bool {
	s, ok := c.Fun.(*ast.SelectorExpr)
	if !ok || s.Sel.Name != "Now" {
		return false
	}
	from, ok := s.X.(*ast.Ident)
	return ok && from.Name == "time"
}

// A clock that is past 2099 when a cluster is created, or when it restarts, does not move its tokens.
func TestImplausibleClockIsIgnored(t *testing.T) {
	dir, last := t.TempDir(), uint64(0)
	for _, years := range []int{8000, 0, 100, -100, 0} {
		l, err := rig.Listen()
		if err != nil {
			t.Fatal(err)
		}
		m := newMember(t, dir, l)
		m.o.Date = func() time.Time { return time.Now().AddDate(years, 0, 0) }
		m.run(l)
		<-m.started
		token := grantOne(t, m.address)
		if now := uint64(time.Now().UnixMilli()+1) * 2048; token <= last || token > now {
			t.Errorf("%+d years: token %d follows %d, and the time is worth %d", years, token, last, now)
		}
		last = token
		m.stop()
	}
}

func grantOne(t *testing.T, address string) uint64 {
	t.Helper()
	c, err := client.Dial(address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s, err := c.OpenSession(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Lock(t.Context(), "any")
	if err != nil {
		t.Fatal(err)
	}
	return l.Token()
}
