package grpcserver

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/internal/certs"
	"dlm/test/kit/rig"
	"dlm/wire"
)

// A client without a certificate is let in by its access token, over both transports and by way of a member that does not lead. One that was
// withdrawn gives back what it holds, and gets nothing more.
func TestAccessToken(t *testing.T) {
	dir := authority(t)
	ca := filepath.Join(dir, "ca.crt")
	secure := serverTLS(t, dir)
	var members []*comrade
	for len(members) < 2 {
		l, err := rig.Listen()
		if err != nil {
			t.Fatal(err)
		}
		var join []string
		if len(members) > 0 {
			join = []string{members[0].address}
		}
		m := newMember(t, t.TempDir(), l, join...)
		m.o.TLS, m.o.PeerSecret = secure, nil
		m.run(l)
		<-m.started
		members = append(members, m)
	}
	members[1].waitForState()
	operator := issue(t, dir, certs.Request{Name: "alice"})
	alice, err := client.Dial(members[0].address, client.WithTLS(ca, operator.Cert, operator.Key))
	if err != nil {
		t.Fatal(err)
	}
	defer alice.Close()
	var files []string
	for _, who := range []string{"ci", "Bob Smith"} {
		token, err := alice.NewToken(timeout(t), who)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, filepath.Join(t.TempDir(), "token"))
		if err := os.WriteFile(files[len(files)-1], []byte(token+"\r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	nobody := inMemory(t, dir)
	nobody.Certificates = nil
	web := http.Client{Transport: &http.Transport{TLSClientConfig: nobody}}
	defer web.CloseIdleConnections()
	var locks []*client.Lock
	for _, address := range []string{members[0].address, members[1].address, "dns:///" + members[0].address, "dns:///" + members[1].address} {
		c, err := client.Dial(address, client.WithTLS(ca, "", ""), client.WithTokenFile(files[0]))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		s, err := c.OpenSession(timeout(t), client.WithLabel(address))
		for err != nil && strings.Contains(err.Error(), "EOF") { // the group may still be forming, which ends connections
			s, err = c.OpenSession(timeout(t), client.WithLabel(address))
		}
		if err != nil {
			t.Fatalf("%s: %v", address, err)
		}
		l, err := s.Lock(timeout(t), address)
		if err != nil {
			t.Fatal(err)
		}
		locks = append(locks, l)
	}
	ask := func(member int, file string) string {
		token, _ := os.ReadFile(file)
		r, _ := http.NewRequestWithContext(timeout(t), http.MethodGet, "https://"+members[member].address+"/v1/locks", nil)
		r.Host = "unlisted.example" // under TLS any name will do, also through a follower
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
		answer, err := web.Do(r)
		for err != nil && r.Context().Err() == nil { // as above
			answer, err = web.Do(r)
		}
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		body, _ := io.ReadAll(answer.Body)
		return answer.Status + " " + string(body)
	}
	for member := range members {
		if got := ask(member, files[0]); !strings.HasPrefix(got, "200") || !strings.Contains(got, `"holders"`) {
			t.Errorf("over HTTP: %s", got)
		}
	}
	for s, err := range alice.Sessions(timeout(t)) {
		if err != nil || s.GetWho() != "ci" {
			t.Errorf("%s has opened a session, %v", s.GetWho(), err)
		}
	}

	if err := alice.WithdrawToken(timeout(t), "ci", "laptop lost"); err != nil {
		t.Fatal(err)
	}
	if err := alice.WithdrawToken(timeout(t), "ci", ""); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("it is withdrawn twice: %v", err)
	}
	if got := ask(0, files[0]); !strings.HasPrefix(got, "403") || !strings.Contains(got, "was withdrawn: laptop lost") {
		t.Errorf("over HTTP, when it is withdrawn: %s", got)
	}
	for _, l := range locks {
		if _, err := l.Append(timeout(t), "file", []byte("x")); !errors.Is(err, client.ErrDenied) || !strings.Contains(err.Error(), `the token of "ci" was withdrawn: laptop lost`) {
			t.Errorf("%s: it still writes: %v", l.Name(), err)
		}
		if err := l.Unlock(timeout(t)); err != nil {
			t.Errorf("%s is not given back: %v", l.Name(), err)
		}
	}
	bob, err := client.Dial(members[1].address, client.WithTLS(ca, "", ""), client.WithTokenFile(files[1]))
	if err != nil {
		t.Fatal(err)
	}
	defer bob.Close()
	if right, err := bob.TestRight(timeout(t), "", "acquire", "a"); err != nil || right.Who != "Bob Smith" || !right.Allowed {
		t.Errorf("the other one: %+v, %v", right, err)
	}
}

// What a token is refused for that proves nothing, or that others may have read. Nothing of what such a client asks comes into the log.
func TestAccessTokenRefused(t *testing.T) {
	dir := authority(t)
	s := start(t, Options{Dir: t.TempDir(), TLS: serverTLS(t, dir)})
	defer s.stop()
	address, ca := s.opts.Listener.Addr().String(), filepath.Join(dir, "ca.crt")
	invented := client.WithToken(func() (string, error) { return "dlm_invented", nil })
	for name, row := range map[string]struct {
		how client.Option
		why string
	}{
		"nobody's":     {client.WithTLS(ca, "", ""), "unknown access token"},
		"in the clear": {client.WithTLSConfig(nil), "accepts only TLS connections"},
	} {
		for _, address := range []string{address, "dns:///" + address} {
			c, err := client.Dial(address, row.how, invented)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if _, err := c.OpenSession(timeout(t)); !errors.Is(err, client.ErrUnauthenticated) || !strings.Contains(err.Error(), row.why) {
				t.Errorf("%s, at %s: %v; want %q", name, address, err, row.why)
			}
		}
	}

	// A member passes on that a client's token came in the clear.
	for _, exposed := range []byte{0, 1} {
		c := forwardTo(timeout(t), t, s.Server)
		_ = c.SetDeadline(time.Now().Add(time.Minute))
		if _, err := c.Write([]byte{exposed, 0, 0}); err != nil {
			t.Fatal(err)
		}
		w, err := wire.BeginAs(c, "dlm_invented", maxMessageBytes)
		if err != nil {
			t.Fatal(err)
		}
		err = w.Recv(&dlmv1.ServerFrame{})
		if want := []string{"unknown access token", "the connection is not encrypted"}[exposed]; status.Code(err) != codes.Unauthenticated || !strings.Contains(err.Error(), want) {
			t.Errorf("exposed %d: %v, want %v", exposed, err, want)
		}
	}
}

// Whoever asks which locks were lost is told of those that he may read.
func TestLossesNeedReadPermission(t *testing.T) {
	s := start(t, Options{Dir: t.TempDir()})
	defer s.stop()
	address := s.opts.Listener.Addr().String()
	anybody, err := client.Dial(address)
	if err != nil {
		t.Fatal(err)
	}
	defer anybody.Close()
	tokens := map[string]string{"nobody": ""}
	for _, who := range []string{"alice", "bob"} {
		if tokens[who], err = anybody.NewToken(timeout(t), who); err != nil {
			t.Fatal(err)
		}
	}
	session, err := anybody.OpenSession(timeout(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, lock := range []string{"web/1", "db", "web/2"} {
		if _, err := session.Lock(timeout(t), lock); err != nil {
			t.Fatal(err)
		}
		if _, err := anybody.Revoke(timeout(t), lock); err != nil {
			t.Fatal(err)
		}
	}
	rights, err := anybody.Rights(timeout(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := anybody.SetRights(timeout(t), rights.GetVersion(), rights.GetText()+"alice operate\nbob read web/*\n"); err != nil {
		t.Fatal(err)
	}
	for who, want := range map[string][]string{"alice": {"web/2", "db", "web/1"}, "bob": {"web/2", "web/1"}, "nobody": nil} {
		r, _ := http.NewRequestWithContext(timeout(t), http.MethodGet, "http://"+address+"/v1/losses", nil)
		if tokens[who] != "" {
			r.Header.Set("Authorization", "Bearer "+tokens[who])
		}
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		var got struct{ Losses []struct{ Lock string } }
		if err := json.NewDecoder(answer.Body).Decode(&got); err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		var locks []string
		for _, l := range got.Losses {
			locks = append(locks, l.Lock)
		}
		if !slices.Equal(locks, want) {
			t.Errorf("%s sees the losses of %q, want %q", who, locks, want)
		}
	}
}
