package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"dlm/grpcserver"
	"dlm/internal/jwttext"
)

// oidcFlags are the values of the --oidc flags. Their items have the form NAME=VALUE, where NAME is an
// issuer's. Only --oidc-audience takes a plain value.
type oidcFlags struct {
	audiences, issuers, issuerAudiences, cas, tokenFiles []string
}

func (o *oidcFlags) add(f *pflag.FlagSet) {
	f.StringSliceVar(&o.issuers, "oidc-issuer", nil, "accept the JWTs of these issuers, NAME=URL,...; they must support OpenID Connect; the permissions call their clients @oidc:NAME:SUBJECT; needs an audience and TLS")
	f.StringSliceVar(&o.audiences, "oidc-audience", nil, "the `audience` that a JWT must name; use one that no other service accepts")
	f.StringSliceVar(&o.issuerAudiences, "oidc-issuer-audience", nil, "an issuer's own audiences; NAME=AUDIENCE,... replaces --oidc-audience for that issuer; repeat a NAME to accept several")
	f.StringSliceVar(&o.cas, "oidc-ca", nil, "CAs for an issuer's URL, NAME=FILE,...; by default, the system's")
	f.StringSliceVar(&o.tokenFiles, "oidc-token-file", nil, "bearer token for an issuer's keys, NAME=FILE,...; for an issuer whose URL is a Kubernetes API server")
}

func (o *oidcFlags) options() (grpcserver.OIDC, error) {
	config := grpcserver.OIDC{Audience: strings.Join(o.audiences, ",")}
	if len(o.audiences) > 1 {
		return config, fmt.Errorf("%w: --oidc-audience takes one audience; give an issuer several with --oidc-issuer-audience NAME=A,NAME=B", errUsage)
	}
	for _, item := range o.issuers {
		name, url, found := strings.Cut(strings.TrimSpace(item), "=")
		if !found {
			return config, fmt.Errorf("%w: --oidc-issuer must be NAME=URL, such as gitlab=https://gitlab.com", errUsage)
		}
		config.Issuers = append(config.Issuers, grpcserver.OIDCIssuer{Name: name, URL: url})
	}
	var err error
	if config.IssuerAudiences, err = audiencesByIssuer(o.issuerAudiences); err != nil {
		return config, err
	}
	cas, err := filesByIssuer("--oidc-ca", o.cas, config.Issuers)
	if err != nil {
		return config, err
	}
	tokenFiles, err := filesByIssuer("--oidc-token-file", o.tokenFiles, config.Issuers)
	for n, i := range config.Issuers {
		config.Issuers[n].CAFile, config.Issuers[n].TokenFile = cas[i.Name], tokenFiles[i.Name]
	}
	return config, err
}

func audiencesByIssuer(items []string) (map[string][]string, error) {
	if len(items) == 0 {
		return nil, nil
	}
	audiences := map[string][]string{}
	for _, item := range items {
		name, audience, _ := strings.Cut(strings.TrimSpace(item), "=")
		if audience == "" {
			return nil, fmt.Errorf("%w: each item of --oidc-issuer-audience must be NAME=AUDIENCE, with the NAME from --oidc-issuer", errUsage)
		}
		audiences[name] = append(audiences[name], audience)
	}
	return audiences, nil
}

func filesByIssuer(flag string, items []string, issuers []grpcserver.OIDCIssuer) (map[string]string, error) {
	files := map[string]string{}
	for _, item := range items {
		name, file, _ := strings.Cut(strings.TrimSpace(item), "=")
		switch {
		case file == "":
			return nil, fmt.Errorf("%w: %s must be NAME=FILE, with the NAME from --oidc-issuer", errUsage, flag)
		case jwttext.Contains(file):
			return nil, fmt.Errorf("%w: %s takes the name of a file, not a token", errUsage, flag)
		case !slices.ContainsFunc(issuers, func(i grpcserver.OIDCIssuer) bool { return i.Name == name }):
			return nil, fmt.Errorf("%w: %s: no --oidc-issuer has the name %.64q", errUsage, flag, name)
		case files[name] != "":
			return nil, fmt.Errorf("%w: %s is given twice for %q", errUsage, flag, name)
		}
		files[name] = file
	}
	return files, nil
}
