package grpcserver

import (
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/issuer"
	"dlm/test/kit/rig"
)

func TestFormerAudienceOnEveryProtocol(t *testing.T) {
	c := &oidcCluster{TB: t, dir: authority(t), issuer: issuer.New("https://issuer.test")}
	data, secure := t.TempDir(), serverTLS(t, c.dir)
	serve := func(t *testing.T, audience string) {
		c.TB = t
		l, err := rig.Listen()
		c.check(err)
		m := newMember(t, data, l)
		m.o.TLS, m.o.PeerSecret = secure, nil
		m.o.OIDC = OIDC{Audience: audience, Issuers: []OIDCIssuer{{Name: "ci", URL: c.issuer.URL}}, Transport: c.issuer}
		m.run(l)
		<-m.started
		c.addresses = []string{m.address}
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
		_, err = job.OpenSession(timeout(t), client.WithTTL(10*time.Minute))
		c.check(err)
	})
	serve(t, "new")
	c.expect("remembered, beside a certificate", alice, remembered, "@oidc:ci:team/job", "")
	c.expect("remembered", anonymous, remembered, "@oidc:ci:team/job", "")
	c.expect("unused", anonymous, other, "", `must include "new"`)
	c.expect("unused, beside a certificate", alice, other, "alice", "")
}
