package grpcserver

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/client"
	"dlm/test/kit/issuer"
	"dlm/test/kit/rig"
)

func TestFormerAudienceOnEveryProtocol(t *testing.T) {
	c := &oidcCluster{TB: t, dir: authority(t), issuer: issuer.New("https://issuer.test")}
	data, secure := t.TempDir(), serverTLS(t, c.dir)
	var log lines
	var session uint64
	serve := func(t *testing.T, audience string) *comrade {
		c.TB = t
		l, err := rig.Listen()
		c.check(err)
		m := newMember(t, data, l)
		m.o.TLS, m.o.PeerSecret = secure, nil
		m.o.OIDC = OIDC{Audience: audience, Issuers: []OIDCIssuer{{Name: "ci", URL: c.issuer.URL}}, Transport: c.issuer}
		m.o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		m.run(l)
		<-m.started
		c.addresses = []string{m.address}
		return m
	}
	remembered, other := c.token(nil), c.token(nil)
	anonymous, alice := c.tlsAs(""), c.tlsAs("alice")

	t.Run("before", func(t *testing.T) {
		serve(t, "dlm")
		operator, err := client.Dial(c.addresses[0], client.WithTLSConfig(alice))
		c.check(err)
		defer operator.Close()
		c.check(operator.SetRights(timeout(t), 0, "alice operate\n@oidc:ci:team/* acquire *\n"))
		token := client.WithToken(func() (string, error) { return remembered, nil })
		job, err := client.Dial(c.addresses[0], client.WithTLSConfig(anonymous), token)
		c.check(err)
		defer job.Leave()
		opened, err := job.OpenSession(timeout(t), client.WithTTL(10*time.Minute))
		c.check(err)
		session = opened.ID()
	})
	m := serve(t, "new")
	c.expect("remembered, beside a certificate", alice, remembered, "@oidc:ci:team/job", "")
	c.expect("remembered", anonymous, remembered, "@oidc:ci:team/job", "")
	c.expect("unused", anonymous, other, "", `must include "new"`)
	c.expect("unused, beside a certificate", alice, other, "alice", "")

	conn, err := grpc.NewClient(m.address, grpc.WithTransportCredentials(credentials.NewTLS(anonymous)))
	c.check(err)
	defer conn.Close()
	locks := dlmv1grpc.NewLocksClient(conn)
	ctx := metadata.AppendToOutgoingContext(timeout(t), "authorization", "Bearer "+remembered)
	_, acquireErr := locks.Call(ctx, acquire(session, 1, "x", nil))
	_, readErr := locks.Query(ctx, &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "x"}}})
	for _, name := range []string{"dlm_answers_total{overloaded}", "dlm_token_refusals_total"} {
		if got := gathered(t, m.s)[name]; got != 2 {
			t.Errorf("%s is %v, want 2, after %v and %v", name, got, acquireErr, readErr)
		}
	}
	logged := log.with("audit=unverified who=@oidc:ci:team/job")
	if len(logged) == 0 || !strings.Contains(logged[0], "audience") {
		t.Errorf("the log does not blame the audience: %q", logged)
	}
}
