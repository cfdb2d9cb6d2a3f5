package client

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"dlm/internal/certs"
)

// setVariables sets the NAME=VALUE pairs of a list, each with the prefix DLM_, and clears the others.
func setVariables(t *testing.T, list string) {
	for pair := range strings.FieldsSeq("SERVER CA CERT KEY TOKEN_FILE INHERITED_CLUSTER LOCK " + list) {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv("DLM_"+name, value)
	}
}

func describeSettings(t *testing.T, o options) string {
	words := o.addrs
	if o.security.tlsConfig != nil {
		words = append(words, "tls")
	}
	if o.hasCert {
		words = append(words, "cert")
	}
	if o.security.token != nil {
		token, _ := o.security.token(t.Context())
		words = append(words, token)
	}
	return strings.Join(words, " ")
}

func TestEnvPrecedence(t *testing.T) {
	t.Chdir(t.TempDir())
	ca, errCA := certs.CreateCA(".", "test", 24*time.Hour)
	alice, _, errCert := certs.Issue(".", certs.Request{Name: "alice", Lifetime: time.Hour})
	if err := errors.Join(errCA, errCert, os.WriteFile("token", []byte("dlm_file\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	both := "SERVER=a:1 TOKEN_FILE=token CERT=" + alice.Cert + " KEY=" + alice.Key
	const unreadable = "SERVER=a:1 TOKEN_FILE=missing CERT=missing KEY=missing"
	none := WithServers()
	for _, c := range []struct {
		variables string
		option    Option
		want      string
	}{
		{"", none, defaultServer},
		{"SERVER=a:1,b:2, CA=" + ca.Cert, none, "a:1 b:2 tls"},
		{"SERVER=a:1", WithServers("c:3"), "c:3"},
		{both, none, "a:1 tls cert dlm_file"},
		{both + " INHERITED_CLUSTER=token-file=token", none, "a:1 tls cert"},
		{both + " INHERITED_CLUSTER=cert=" + url.QueryEscape(alice.Cert), none, "a:1 tls dlm_file"},
		{both + " INHERITED_CLUSTER=own=cert&cert=" + url.QueryEscape(alice.Cert), none, "a:1 tls cert dlm_file"},
		{both, WithTLS(ca.Cert, "", ""), "a:1 tls dlm_file"},
		{both, WithTLSConfig(nil), "a:1 dlm_file"},
		{"SERVER=b:1 CA=c TOKEN_FILE=token INHERITED_CLUSTER=address=a:1&ca=c&token-file=token", WithTLSConfig(&tls.Config{}), "b:1 tls"},
		{unreadable, WithTLS("", alice.Cert, alice.Key), "a:1 tls cert"},
		{unreadable, WithTLSConfig(&tls.Config{Certificates: []tls.Certificate{{}}}), "a:1 tls cert"},
		{unreadable, WithToken(func() (string, error) { return "dlm_own", nil }), "a:1 tls dlm_own"},
	} {
		setVariables(t, c.variables)
		var o options
		c.option(&o)
		o.fillFromEnv()
		if got := describeSettings(t, o); got != c.want || o.err != nil {
			t.Errorf("%s: got %q and %v, want %q", c.variables, got, o.err, c.want)
		}
	}
}

func TestEnvErrorsNameTheVariable(t *testing.T) {
	for _, name := range []string{"CA", "CERT", "KEY", "TOKEN_FILE"} {
		setVariables(t, name+"=missing")
		if _, err := DialEnv(); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "DLM_"+name) {
			t.Errorf("DLM_%s: got %v", name, err)
		}
	}
}

func TestInheritedTokenStaysWithItsCluster(t *testing.T) {
	text, err := os.ReadFile("../sdk/testdata/inherited-token.json")
	var cases []struct {
		Name, Servers, CA string
		Env               map[string]string
		Sent              bool
	}
	if err := errors.Join(err, json.Unmarshal(text, &cases)); err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	for _, names := range [][]string{{"ca.crt", "copy.crt"}, {"other.crt"}} {
		ca, errCA := certs.CreateCA(t.TempDir(), "test", 24*time.Hour)
		pem, err := os.ReadFile(ca.Cert)
		for _, name := range names {
			err = errors.Join(err, os.WriteFile(name, pem, 0o600))
		}
		if err := errors.Join(errCA, err, os.WriteFile("token", []byte("dlm_job"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range cases {
		setVariables(t, "")
		for name, value := range c.Env {
			t.Setenv(name, value)
		}
		o := options{addrs: splitAddresses(c.Servers)}
		if c.CA != "" {
			WithTLS(c.CA, "", "")(&o)
		}
		o.fillFromEnv()
		if sent := o.security.token != nil; sent != c.Sent || o.withholdsToken == sent || o.err != nil {
			t.Errorf("%s: sent %t, withheld %t, %v", c.Name, sent, o.withholdsToken, o.err)
		}
	}
}
