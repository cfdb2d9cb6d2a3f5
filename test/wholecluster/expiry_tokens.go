package wholecluster

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// tokenFile is where a platform puts the tokens of one subject.
type tokenFile struct {
	subject  string
	jwt      bool // or else it holds access tokens
	replaced bool // or else it keeps its first token
	lifetime time.Duration

	path    string
	created time.Time
	content atomic.Pointer[issuedToken]
}

// issuedToken is the content of a token file.
type issuedToken struct {
	text    string
	expires time.Time // of the latest usable token so far
	usable  bool
	era     era // of the latest usable token so far
}

// accessTokens is how many tokens the permissions list for a file. Their dates are a lifetime apart.
const accessTokens = 60

func (f *tokenFile) accessToken(n int) (text string, expires time.Time) {
	return fmt.Sprintf("dlm_%s_%d", f.subject, n), f.created.Add(time.Duration(n) * f.lifetime)
}

func (f *tokenFile) permissions() string {
	if f.jwt {
		return ""
	}
	var lines strings.Builder
	fmt.Fprintf(&lines, "%s acquire,append *\n", f.subject)
	for n := range accessTokens {
		text, expires := f.accessToken(n)
		fmt.Fprintf(&lines, "%s token %x # @expires=%s\n", f.subject, sha256.Sum256([]byte(text)), expires.Format(time.RFC3339))
	}
	return lines.String()
}

func (f *tokenFile) write(t issuedToken) {
	f.content.Store(&issuedToken{text: t.text, expires: t.expires, era: t.era}) // a client may see either token for now
	check(os.WriteFile(f.path+".new", []byte(t.text), 0o600))
	check(os.Rename(f.path+".new", f.path))
	f.content.Store(&t)
}

// addTokenFile fills a file, and replaces its token now and then: mostly before it has expired.
func (w *world) addTokenFile(f *tokenFile) {
	f.path, f.created = filepath.Join(w.signIn.dir, f.subject), trueDate().Truncate(sec)
	w.signIn.files = append(w.signIn.files, f)
	var refresh func()
	refresh = func() {
		w.replaceToken(f)
		w.after(f.lifetime/10*time.Duration(5+w.rng.IntN(8)), refresh)
	}
	refresh()
}

func (w *world) replaceToken(f *tokenFile) {
	if !f.replaced && f.content.Load() != nil {
		return
	}
	now := trueDate().Truncate(sec)
	t := issuedToken{usable: true, era: w.signIn.currentEra(), expires: now.Add(f.lifetime)}
	if f.jwt {
		t.text = w.signIn.issuer.Sign(t.era.claims(f.subject, now, t.expires))
	} else {
		t.text, t.expires = f.accessToken(int(now.Sub(f.created)/f.lifetime) + 1)
	}
	if old := f.content.Load(); old == nil || old.text != t.text {
		w.trace.printf(f.subject, "gets a token for %v", t.expires.Sub(now))
		f.write(t)
	}
}

// supplyTokens replaces the tokens so often that every client can make progress.
func (w *world) supplyTokens() {
	for _, f := range w.signIn.files {
		w.replaceToken(f)
	}
	w.after(progressLimit/3, w.supplyTokens)
}

// writeBadTokens writes JWTs for another audience, and access tokens that have expired.
func (w *world) writeBadTokens() {
	for _, f := range w.signIn.files {
		t := issuedToken{expires: f.content.Load().expires, era: f.content.Load().era}
		if t.text, _ = f.accessToken(0); f.jwt {
			other := platform{address: w.signIn.currentEra().address, audience: "other"}
			t.text = w.signIn.issuer.Sign(other.claims(f.subject, trueDate(), trueDate().Add(time.Hour)))
		}
		f.write(t)
	}
}
