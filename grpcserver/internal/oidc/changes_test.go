package oidc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/test/kit/issuer"
)

const moved = "https://moved.test"

// hosts has the only addresses that a server may contact.
type hosts map[string]http.Handler

// startWith is start for any audiences and log.
func startWith(t *testing.T, table *core.Core, reachable hosts, config Config) *Verifier {
	config.Date = time.Now
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	config.WithTable = func(_ context.Context, f func(*core.Core)) error {
		f(table)
		return nil
	}
	config.Transport = handler(func(w http.ResponseWriter, r *http.Request) {
		if reachable[r.Host] == nil {
			t.Errorf("the server contacts %s", r.Host)
			return
		}
		reachable[r.Host].ServeHTTP(w, r)
	})
	v := New(config)
	go v.Run(t.Context())
	synctest.Wait()
	return v
}

func apiServer(t *testing.T, name string) Issuer {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("server"), 0o600); err != nil {
		t.Fatal(err)
	}
	return Issuer{Name: name, URL: "https://" + name + ".test", TokenFile: file}
}

func tokenFor(i *issuer.Issuer, audience string) string {
	return i.Token("job", audience, time.Now(), time.Now().Add(time.Hour))
}

// expectSoon is expect after the fetch that the token may cause.
func expectSoon(t *testing.T, v *Verifier, raw, words string) {
	t.Helper()
	_, _ = v.Authenticate(t.Context(), raw)
	time.Sleep(fetchPause + time.Second)
	expect(t, v, raw, words)
}

func TestChangeLeavesOnlyRememberedTokens(t *testing.T) {
	movedCI := Issuer{Name: "ci", URL: moved}
	for refusal, config := range map[string]Config{
		`must include "new"`:                 {Audience: "new", Issuers: []Issuer{ci}},
		"is not one of the server's":         {Audience: "dlm", Issuers: []Issuer{movedCI}},
		`"@oidc:old:job" has no permissions`: {Audience: "dlm", Issuers: []Issuer{movedCI, {Name: "old", URL: address}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			i, table := issuer.New(address), newTable()
			remembered, other := fresh(i), fresh(i)
			caller := expect(t, start(t, table, i, ci), remembered, "").Caller()
			openSession(table, caller)

			v := startWith(t, table, hosts{"issuer.test": i, "moved.test": issuer.New(moved)}, config)
			if token := expect(t, v, remembered, ""); token.Key() != core.KeyForeign || token.Caller() != caller {
				t.Errorf("%s: %q has the key state %d", refusal, token.Caller(), token.Key())
			}
			expect(t, v, other, refusal)
			for _, expired := range []bool{false, true} {
				if _, err := v.Authenticate(t.Context(), other); errors.Is(err, ErrUnused) != expired {
					t.Errorf("expired %v: %v", expired, err)
				}
				time.Sleep(time.Hour)
			}
			expect(t, v, remembered, "")
		})
	}
}

// An API server without keys may have issued any token, but not under another issuer's name.
func TestUnreachableIssuerExcusesNoFormerToken(t *testing.T) {
	for name, c := range map[string]struct {
		own       Issuer
		audiences map[string][]string
		want      core.KeyState
	}{
		"new URL":          {own: Issuer{Name: "ci", URL: moved}, want: core.KeyForeign},
		"new audience":     {own: ci, audiences: map[string][]string{"ci": {"new"}}, want: core.KeyForeign},
		"unchanged":        {own: ci, want: core.KeyVerified},
		"also unreachable": {own: apiServer(t, "ci"), want: core.KeyMissing},
	} {
		synctest.Test(t, func(t *testing.T) {
			i, table := issuer.New(address), newTable()
			remembered := fresh(i)
			openSession(table, expect(t, start(t, table, i, ci), remembered, "").Caller())
			down := issuer.New(address)
			down.SetDown(true)
			all := hosts{"issuer.test": i, "moved.test": issuer.New(moved), "west.test": down, "ci.test": down}
			config := Config{Audience: "dlm", IssuerAudiences: c.audiences, Issuers: []Issuer{apiServer(t, "west"), c.own}}
			if key := expect(t, startWith(t, table, all, config), remembered, "").Key(); key != c.want {
				t.Errorf("%s: the key state is %d, want %d", name, key, c.want)
			}
		})
	}
}

func TestFormerTokenWhileBothIssuersAreUnreachable(t *testing.T) {
	newAudience := map[string][]string{"ci": {"new"}}
	for name, c := range map[string]struct {
		own       Issuer
		audiences map[string][]string
		want      core.KeyState
	}{
		"new URL":                  {own: Issuer{Name: "ci", URL: moved}, want: core.KeyForeign},
		"new audience":             {own: ci, audiences: newAudience, want: core.KeyForeign},
		"unchanged":                {own: ci, want: core.KeyMissing},
		"API server":               {own: apiServer(t, "ci"), want: core.KeyMissing},
		"API server, new audience": {own: apiServer(t, "ci"), audiences: newAudience, want: core.KeyForeign},
	} {
		synctest.Test(t, func(t *testing.T) {
			i, table := issuer.New(address), newTable()
			remembered := fresh(i)
			openSession(table, expect(t, start(t, table, i, ci), remembered, "").Caller())
			i.SetDown(true)
			all := hosts{"issuer.test": i, "moved.test": i, "west.test": i, "ci.test": i}
			config := Config{Audience: "dlm", IssuerAudiences: c.audiences, Issuers: []Issuer{apiServer(t, "west"), c.own}}
			if key := expect(t, startWith(t, table, all, config), remembered, "").Key(); key != c.want {
				t.Errorf("%s: the key state is %d, want %d", name, key, c.want)
			}
		})
	}
}

func TestFormerAudienceIsUnusedOnceItsSessionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i, table := issuer.New(address), newTable()
		raw := fresh(i)
		caller := expect(t, start(t, table, i, ci), raw, "").Caller()
		session := openSession(table, caller)
		v := startWith(t, table, hosts{"issuer.test": i}, Config{Audience: "new", Issuers: []Issuer{ci}})
		expect(t, v, raw, "")
		apply(table, caller, &dlmv1.Request{Session: session, Instance: 1, Sequence: 1, Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
		time.Sleep(admitFor)
		if _, err := v.Authenticate(t.Context(), raw); !errors.Is(err, ErrUnused) {
			t.Errorf("got %v", err)
		}
	})
}

func TestRemovedNameEndsAccess(t *testing.T) {
	for _, left := range []Issuer{{Name: "ci2", URL: moved}, {Name: "c", URL: address}, apiServer(t, "west")} {
		synctest.Test(t, func(t *testing.T) {
			i, table := issuer.New(address), newTable()
			remembered := fresh(i)
			openSession(table, expect(t, start(t, table, i, ci), remembered, "").Caller())
			all := hosts{"issuer.test": i, "moved.test": issuer.New(moved), "west.test": issuer.New(address)}
			v := startWith(t, table, all, Config{Audience: "dlm", Issuers: []Issuer{left}})
			expect(t, v, remembered, `issuer "ci"`)
		})
	}
}

// The two clusters share a claim iss, so only the key says whose audiences apply.
func TestAudiencesBelongToTheirIssuer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, west := issuer.New(address), issuer.New(address)
		v := startWith(t, newTable(), hosts{"ci.test": own, "west.test": west}, Config{
			Audience: "shared", IssuerAudiences: map[string][]string{"ci": {"a", "b"}},
			Issuers: []Issuer{apiServer(t, "ci"), apiServer(t, "west")},
		})
		expect(t, v, tokenFor(own, "a"), "")
		expect(t, v, tokenFor(own, "b"), "")
		expect(t, v, tokenFor(own, "c"), `must include "a" or "b"`)
		expect(t, v, tokenFor(west, "shared"), `"@oidc:west:job" has no permissions`)
		expectSoon(t, v, tokenFor(own, "shared"), "signature")
		expectSoon(t, v, tokenFor(west, "a"), "signature")
	})
}

func TestMistakesInAudiences(t *testing.T) {
	type own = map[string][]string
	for _, row := range []struct {
		shared string
		own    own
		want   string
	}{
		{"", own{"ci": {"a"}, "other": {"b"}}, "<nil>"},
		{"dlm", own{"ci": {"a"}}, "<nil>"},
		{"", own{"ci": {"a"}}, `a token of "other"`},
		{"dlm", own{"ci": {"a", " "}}, `a token of "ci"`},
		{"dlm", own{"ci": nil}, `a token of "ci"`},
		{"dlm", own{"cj": {"a"}}, "no issuer has that name"},
		{"dlm", own{"ci": {"a"}, "other": {"b"}}, "applies to no issuer"},
	} {
		config := Config{Audience: row.shared, IssuerAudiences: row.own, Issuers: []Issuer{ci, {Name: "other", URL: moved}}}
		if err := config.Check(); !strings.Contains(fmt.Sprint(err), row.want) {
			t.Errorf("%v: got %v", row, err)
		}
	}
}

func TestAPIServerChangesItsIssuer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i, table := issuer.New(address), newTable()
		v := startWith(t, table, hosts{"ci.test": i}, Config{Audience: "dlm", Issuers: []Issuer{apiServer(t, "ci")}})
		remembered, cached, unseen := fresh(i), fresh(i), fresh(i)
		openSession(table, expect(t, v, remembered, "").Caller())
		expect(t, v, cached, "")

		i.URL = moved
		expect(t, v, fresh(i), "Unavailable")
		synctest.Wait()
		expect(t, v, fresh(i), "")
		expect(t, v, cached, "is not one of the server's")
		expect(t, v, unseen, "is not one of the server's")
		if key := expect(t, v, remembered, "").Key(); key != core.KeyForeign {
			t.Errorf("the remembered token has the key state %d", key)
		}
	})
}

func TestUnknownIssuersCauseFewFetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, public := issuer.New(address), issuer.New(moved)
		v := startWith(t, newTable(), hosts{"ci.test": api, "moved.test": public},
			Config{Audience: "dlm", Issuers: []Issuer{apiServer(t, "ci"), {Name: "public", URL: moved}}})
		expectSoon(t, v, tokenFor(issuer.New("https://stranger.test"), "vault"), "is not one of the server's")
		if api.Fetches() != 1 {
			t.Error("a token for another service has caused a fetch")
		}
		for n := range 600 {
			expect(t, v, fresh(issuer.New(fmt.Sprintf("https://%d.test", n))), "Unavailable")
			time.Sleep(100 * time.Millisecond)
		}
		if api.Fetches() > 10 || public.Fetches() != 1 {
			t.Errorf("in a minute, %d fetches from the API server and %d from the other issuer", api.Fetches(), public.Fetches())
		}
	})
}

func TestUnusableKeyIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raw := fresh(issuer.New(address))
		signed, _, _ := new(Verifier).parse(raw)
		keyID := signed.Signatures[0].Protected.KeyID
		site := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": %[1]q, "keys": [
				{"kid": %q, "kty": "RSA", "n": "AQAB", "e": "AQAB"},
				{"kid": "for encryption", "use": "enc", "kty": "RSA", "n": "AQAB", "e": "AQAB"}]}`, address, keyID)
		})
		var log strings.Builder
		v := startWith(t, newTable(), hosts{"issuer.test": site},
			Config{Audience: "dlm", Issuers: []Issuer{ci}, Log: slog.New(slog.NewTextHandler(&log, nil))})
		expect(t, v, raw, keyID)
		time.Sleep(3 * refreshEvery)
		expect(t, v, raw, keyID)
		expect(t, v, raw, "signature")
		synctest.Wait()
		if text := log.String(); strings.Count(text, "WARN") != 1 || !strings.Contains(text, keyID+` reason="it has 17 bits`) {
			t.Errorf("the log has:\n%s", text)
		}
	})
}
