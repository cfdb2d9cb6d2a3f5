package client

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"dlm/internal/jobtoken"
)

const defaultServer = "127.0.0.1:50051"

// DialEnv is like [Dial], but takes the settings from the variables that the dlm command and the
// other libraries use. 'dlm lock' sets them for its job, and 'dlm env' prints them for a named
// cluster. An empty variable counts as unset.
//
//	DLM_SERVER                 the addresses; default 127.0.0.1:50051
//	DLM_CA, DLM_CERT, DLM_KEY  the arguments of WithTLS; any of them enables TLS
//	DLM_TOKEN_FILE             the argument of WithTokenFile
//
// Options win over variables. [WithServers] replaces DLM_SERVER, and [WithTLS] or [WithTLSConfig]
// replaces all three variables for TLS. With a certificate or an access token among the options, the
// client takes neither from the variables.
//
// An access token that a job has inherited from 'dlm lock' goes only to the inherited addresses, or to
// servers that the inherited CA file verifies. Otherwise the client connects without it, and a denial
// says so.
func DialEnv(opts ...Option) (*Client, error) {
	return Dial("", append(slices.Clip(opts), (*options).fillFromEnv)...)
}

// envCredentials holds the paths in the variables.
type envCredentials struct{ ca, cert, key, tokenFile string }

func readEnvCredentials() envCredentials {
	return envCredentials{
		ca: os.Getenv("DLM_CA"), cert: os.Getenv("DLM_CERT"), key: os.Getenv("DLM_KEY"),
		tokenFile: os.Getenv("DLM_TOKEN_FILE"),
	}
}

// preferOwn drops the certificate or access token that a job has inherited from 'dlm lock', if the job
// has set credentials of the other kind itself.
func (c *envCredentials) preferOwn() {
	inherited, _ := url.ParseQuery(os.Getenv("DLM_INHERITED_CLUSTER"))
	ownCert := c.cert != "" && c.cert != inherited.Get("cert")
	ownToken := c.tokenFile != "" && c.tokenFile != inherited.Get("token-file")
	wantsCert := ownCert || slices.Contains(inherited["own"], "cert") // the user's variable, not dlm's
	switch {
	case ownCert && !ownToken:
		c.tokenFile = ""
	case ownToken && !wantsCert:
		c.cert, c.key = "", ""
	}
}

// fillFromEnv adds the settings that the other options have left open.
func (o *options) fillFromEnv() {
	if len(o.addrs) == 0 {
		o.addrs = splitAddresses(cmp.Or(os.Getenv("DLM_SERVER"), defaultServer))
	}
	c := readEnvCredentials()
	needsTLS := c.ca != "" || c.cert != "" || c.key != ""
	c.preferOwn()
	if o.hasCert || o.security.token != nil {
		c = envCredentials{ca: c.ca}
	}
	if needsTLS && !o.choseTLS {
		o.applyFrom("DLM_CA, DLM_CERT and DLM_KEY", WithTLS(c.ca, c.cert, c.key))
	}
	if c.tokenFile == "" {
		return
	}
	origin, inherited := jobtoken.Find(os.Getenv)
	o.withholdsToken = inherited && !origin.Admits(strings.Join(o.addrs, ","), o.caFile)
	if !o.withholdsToken {
		o.applyFrom("DLM_TOKEN_FILE", WithTokenFile(c.tokenFile))
	}
}

// applyFrom applies an option, and names its source in its error.
func (o *options) applyFrom(source string, opt Option) {
	if o.err != nil {
		return
	}
	opt(o)
	if o.err != nil {
		o.err = fmt.Errorf("%w (check %s)", o.err, source)
	}
}

// explainDenial adds a hint to a denial if DialEnv has withheld the job's inherited access token.
func (c *Client) explainDenial(err error) error {
	denied := errors.Is(err, ErrDenied) || errors.Is(err, ErrUnauthenticated)
	if !denied || !c.withholdsToken {
		return err
	}
	return fmt.Errorf("%w; %s", err, jobtoken.Withheld("WithTokenFile"))
}
