package grpcserver

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"dlm/client"
	mark "dlm/internal/refusal"
)

// expectMark asks both members over every protocol.
func (c *oidcCluster) expectMark(what, token string, want bool) {
	c.Helper()
	config := c.tlsAs("")
	for _, address := range c.addresses {
		for protocol, isMarked := range map[string]func() bool{
			"raw TCP":     func() bool { return hasMark(callerOverRaw(timeout(c.TB), address, config, token)) },
			"unary gRPC":  func() bool { return hasMark(callerOverGRPC(true)(timeout(c.TB), address, config, token)) },
			"gRPC stream": func() bool { return hasMark(callerOverGRPC(false)(timeout(c.TB), address, config, token)) },
			"HTTP":        func() bool { return c.markedOverHTTP(address, token) },
		} {
			for ctx := timeout(c.TB); isMarked() != want; { // a slow leader omits the mark
				if !want || ctx.Err() != nil {
					c.Fatalf("%s, over %s: marked is not %v", what, protocol, want)
				}
			}
		}
	}
}

func TestEveryMemberSaysThatATokenHasOnlyExpired(t *testing.T) {
	c := startOIDC(t)
	c.expect("valid", c.tlsAs(""), c.token(nil), "@oidc:ci:team/job", "") // awaits the issuer's keys
	expired := c.token(map[string]any{"exp": time.Now().Add(-time.Hour).Unix()})
	for _, address := range c.addresses {
		_, err := callerOverRaw(timeout(t), address, c.tlsAs(""), expired)
		isUnmarkedExpiry := func(detail any) bool {
			info, _ := detail.(*errdetails.ErrorInfo)
			return info.GetDomain() == "dlm" && info.GetReason() == "EXPIRED"
		}
		if !slices.ContainsFunc(status.Convert(err).Details(), isUnmarkedExpiry) {
			t.Errorf("%s refuses without the reason EXPIRED: %v", address, err)
		}
		if body := c.statusOverHTTP(address, expired); body["expired"] != true {
			t.Errorf("%s refuses an expired token over HTTP with %v", address, body)
		}
		if body := c.statusOverHTTP(address, c.token(map[string]any{"sub": "stranger"})); body["expired"] != false {
			t.Errorf("%s refuses a token without permissions over HTTP with %v", address, body)
		}
	}
}

func hasMark(_ string, err error) bool {
	cluster, marked := mark.Unused(err)
	return marked && cluster != ""
}

func (c *oidcCluster) markedOverHTTP(address, token string) bool {
	body := c.statusOverHTTP(address, token)
	return body["expired_unused"] == true && body["reason"] == "forbidden"
}

// statusOverHTTP returns the body of the response to a request for the status.
func (c *oidcCluster) statusOverHTTP(address, token string) (body map[string]any) {
	r, _ := http.NewRequestWithContext(timeout(c.TB), http.MethodGet, "https://"+address+"/v1/status", nil)
	r.Header.Set("Authorization", "Bearer "+token)
	response, err := (&http.Transport{TLSClientConfig: c.tlsAs(""), DisableKeepAlives: true}).RoundTrip(r)
	c.check(err)
	defer response.Body.Close()
	c.check(json.NewDecoder(response.Body).Decode(&body))
	return body
}

func TestOnlyAnExpiredUnusedTokenIsMarked(t *testing.T) {
	c := startOIDC(t)
	token := c.token(nil)
	c.expect("valid", c.tlsAs(""), token, "@oidc:ci:team/job", "")
	c.expectMark("without permissions", c.token(map[string]any{"sub": "stranger"}), false)
	source := func() (string, error) { return token, nil }
	job, err := client.Dial(c.addresses[0], client.WithTLSConfig(c.tlsAs("")), client.WithToken(source))
	c.check(err)
	defer job.Close()
	session, err := job.OpenSession(timeout(t), client.WithTTL(10*time.Minute))
	c.check(err)

	c.ahead.Store(int64(48 * time.Hour))
	c.expectMark("in use", token, false)
	c.check(session.Close(timeout(t)))
	c.ahead.Add(int64(time.Minute)) // beyond the time for which it has been admitted
	c.expectMark("unused", token, true)
}
