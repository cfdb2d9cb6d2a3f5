package acl

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A workload is a client that authenticates with the JWT of an OpenID Connect issuer. Its name is
// @oidc:ISSUER:SUBJECT. No line can give such a name to a certificate or an access token.

// WorkloadPrefix begins the name of every workload.
const WorkloadPrefix = "@oidc:"

const (
	maxIssuerName = 63
	// maxSubject exceeds OpenID Connect's 255 bytes, because Kubernetes' subjects do.
	maxSubject = 512
)

// IsWorkload reports whether a name has the form of a workload's, or of a prefix of such names.
func IsWorkload(name string) bool { return strings.HasPrefix(name, WorkloadPrefix) }

// WorkloadName returns the name of an issuer's subject.
func WorkloadName(issuer, subject string) string { return WorkloadPrefix + issuer + ":" + subject }

// IssuerOf returns the issuer in a workload's name.
func IssuerOf(workload string) string {
	issuer, _, _ := strings.Cut(strings.TrimPrefix(workload, WorkloadPrefix), ":")
	return issuer
}

// CheckIssuerName checks the name that an operator gives to an issuer.
func CheckIssuerName(name string) error {
	const alphabet = "abcdefghijklmnopqrstuvwxyz0123456789-_."
	if name == "" || len(name) > maxIssuerName || strings.Trim(name, alphabet) != "" {
		return fmt.Errorf("an issuer's name must have 1 to %d lower-case letters, digits, '-', '_' or '.'", maxIssuerName)
	}
	return nil
}

// CheckSubject checks the subject of a JWT. It refuses U+FFFD, which a JSON decoder substitutes for
// invalid bytes, because different subjects would otherwise share a name.
func CheckSubject(subject string) error {
	switch {
	case subject == "":
		return errors.New("the subject is empty")
	case len(subject) > maxSubject:
		return fmt.Errorf("the subject has %d bytes, at most %d are allowed", len(subject), maxSubject)
	case strings.ContainsFunc(subject, unicode.IsControl):
		return errors.New("the subject has a control character")
	case strings.ContainsRune(subject, utf8.RuneError):
		return errors.New("the subject is not valid UTF-8")
	}
	return nil
}

// CheckWorkloadPattern checks a workload's name or prefix in the permissions.
func CheckWorkloadPattern(pattern string) error {
	issuer, subject, found := strings.Cut(strings.TrimPrefix(pattern, WorkloadPrefix), ":")
	if !found {
		return errors.New("expected @oidc:ISSUER:SUBJECT")
	}
	if err := CheckIssuerName(issuer); err != nil {
		return err
	}
	isPrefix := strings.HasSuffix(pattern, ":*") || strings.HasSuffix(pattern, "/*")
	if stars := strings.Count(subject, "*"); stars > 1 || stars == 1 && !isPrefix {
		return errors.New("a * may stand only at the end, after ':' or '/'")
	}
	return CheckSubject(subject)
}
