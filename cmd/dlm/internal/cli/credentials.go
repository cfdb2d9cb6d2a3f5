package cli

import (
	"os"
	"strings"

	"github.com/spf13/pflag"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/githubtoken"
	"dlm/cmd/dlm/internal/config"
	"dlm/internal/certs"
	"dlm/internal/textfile"
)

// Credentials names the files for TLS and authentication, or the audience of GitHub's tokens. Any of ca,
// cert and key enables TLS.
type Credentials struct {
	ca, cert, key, token string
	audience             string
	github               *githubtoken.Source // has the tokens for audience; nil without one
	err                  error               // why the settings are unusable; only a command that connects reports it
}

// each calls f for each credential, with its flag, environment variable, help text and field.
func (k *Credentials) each(f func(flag, variable, usage string, value *string)) {
	f("ca", "DLM_CA", "CA certificate `file` for verifying servers; enables TLS (DLM_CA)", &k.ca)
	f("cert", "DLM_CERT", "client certificate `file` (DLM_CERT)", &k.cert)
	f("key", "DLM_KEY", "private key `file` of the client certificate (DLM_KEY)", &k.key)
	f("token-file", "DLM_TOKEN_FILE", "`file` with an access token or a JWT, used instead of a certificate (DLM_TOKEN_FILE)",
		&k.token)
	f("audience", "DLM_AUDIENCE", "authenticate with GitHub Actions' token for this `name`, "+
		"unless a certificate or a token file is given (DLM_AUDIENCE)", &k.audience)
}

func (k *Credentials) add(flags *pflag.FlagSet) {
	k.each(func(flag, variable, usage string, value *string) {
		flags.StringVar(value, flag, os.Getenv(variable), usage)
		flags.Lookup(flag).DefValue = "" // help is the same for everybody
	})
}

// set stores the merged settings. It refuses a setting that is given but empty, because that would turn
// off TLS or authentication. The exception is a switch to the other kind of credential, as in
// --token-file= with a client certificate.
func (k *Credentials) set(settings config.Settings) {
	values := settings.Values
	authenticates := values.Authenticates()
	k.each(func(flag, variable, _ string, value *string) {
		v, given := values[config.Key(flag)]
		*value = v.Text
		needed := flag == "ca" || !authenticates
		if given && needed && *value == "" {
			k.err = exit.Usagef("--%s (or %s) is empty; name %s, or unset it to connect without one",
				flag, variable, kindOfValue(flag))
		}
	})
	k.github = nil
	if k.audience != "" {
		k.github = githubtoken.New(k.audience, settings.JobTokenFile)
	}
}

func kindOfValue(flag string) string {
	if config.Key(flag) == config.Audience {
		return "the servers' audience"
	}
	return "a file"
}

// Options returns the client options for these credentials.
func (k *Credentials) Options() (opts []client.Option, err error) {
	if k.err != nil {
		return nil, k.err
	}
	if k.token != "" {
		opts = append(opts, client.WithTokenFile(k.token))
	}
	if k.github != nil {
		opts = append(opts, client.WithToken(k.githubToken))
	}
	if k.ca+k.cert+k.key == "" {
		return opts, nil
	}
	if _, err := certs.Open(certs.Files{CA: k.ca, Cert: k.cert, Key: k.key}, nil); err != nil {
		return nil, exit.Usagef("--ca, --cert, --key (or DLM_CA, DLM_CERT, DLM_KEY): %w", err)
	}
	return append(opts, client.WithTLS(k.ca, k.cert, k.key)), nil
}

// Token returns GitHub's newest token, or the access token or JWT in the token file. It returns "" unless
// that is a regular file, because a pipe can be read only once.
func (k *Credentials) Token() string {
	if k.github != nil {
		return k.github.Newest()
	}
	if info, err := os.Stat(k.token); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	text, _ := textfile.Read(k.token)
	return strings.TrimSpace(string(text))
}

// CredentialsFromEnv reads the credentials from the environment alone. It serves code without access to
// the flags, such as the watchdog process of `dlm lock`. It fetches no token for an audience, because
// `dlm lock` keeps one in the token file.
func CredentialsFromEnv() (k Credentials) {
	k.each(func(_, variable, _ string, value *string) { *value = os.Getenv(variable) })
	return k
}
