package oidc

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

	"dlm/internal/acl"
	"dlm/wire"
)

// algorithms lists the accepted signature algorithms. It has neither "none" nor an HMAC, for which a
// public key could be misused as the secret.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
	jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// types lists the accepted values of the "typ" header. That keeps out the other JWTs that an issuer may
// sign, such as logout tokens.
var types = []string{"jwt", "jose", "at+jwt"}

// lastDate is the end of the year 9999, in Unix seconds.
const lastDate = 253402300799

// foreignError refuses a token that may be meant for another service.
type foreignError struct{ error }

func foreign(format string, args ...any) error { return foreignError{fmt.Errorf(format, args...)} }

// parse checks everything that depends neither on keys nor on the time. A well-formed token passes with
// any issuer and audience, because a session may still use a token that was accepted before the
// configuration changed. parse drops the library's errors, which may quote the token.
func (v *Verifier) parse(raw string) (*jose.JSONWebSignature, *jwt.Claims, error) {
	if len(raw) > wire.MaxJWT {
		return nil, nil, foreign("the token is too large: it has %d bytes, at most %d are allowed", len(raw), wire.MaxJWT)
	}
	if !wire.IsJWT(raw) {
		return nil, nil, foreign("the token is neither an access token nor a JWT")
	}
	signed, err := jose.ParseSignedCompact(raw, algorithms)
	if wrong, is := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); is {
		return nil, nil, foreign("the token's signature algorithm %.16q is not one of %v", wrong.Got, algorithms)
	}
	var claims jwt.Claims
	// Unlike the standard decoder, this one is case-sensitive and refuses a repeated claim.
	if err != nil || json.Unmarshal(signed.UnsafePayloadWithoutVerification(), &claims) != nil {
		return nil, nil, foreign("the token is a malformed JWT")
	}
	if err := cmp.Or(checkClaims(&claims), checkType(signed)); err != nil {
		return nil, nil, cmp.Or(v.checkOrigin(claims.Issuer, claims.Audience), err)
	}
	return signed, &claims, nil
}

func checkType(signed *jose.JSONWebSignature) error {
	header, typed := signed.Signatures[0].Protected.ExtraHeaders[jose.HeaderType]
	kind := fmt.Sprint(header)
	if typed && !slices.Contains(types, strings.TrimPrefix(strings.ToLower(kind), "application/")) {
		return fmt.Errorf("the token has the type %.32q, which is not for signing in", kind)
	}
	return nil
}

// checkOrigin returns nil if a configured issuer matches this "iss" claim and accepts one of these
// audiences. Otherwise its error says which of the two is wrong.
func (v *Verifier) checkOrigin(issuer string, audiences []string) error {
	var wanted []string
	for _, s := range v.sources {
		if !s.mayHaveIssued(s.set.Load(), issuer) {
			continue
		}
		if s.acceptsAny(audiences) {
			return nil
		}
		for _, audience := range s.audiences {
			wanted = append(wanted, strconv.Quote(audience))
		}
	}
	if wanted == nil {
		return foreign("the token's issuer %.100q is not one of the server's (--oidc-issuer)", issuer)
	}
	return foreign("the token's audience is %.100q, but must include %s",
		strings.Join(audiences, ", "), strings.Join(slices.Compact(wanted), " or "))
}

func checkClaims(claims *jwt.Claims) error {
	switch {
	case claims.Expiry == nil:
		return errors.New("the token has no expiry (exp)")
	case *claims.Expiry <= 0 || *claims.Expiry > lastDate:
		return errors.New("the token's expiry (exp) is no date in Unix seconds")
	}
	if err := acl.CheckSubject(claims.Subject); err != nil {
		return fmt.Errorf("the token is invalid: %w", err)
	}
	return nil
}

// validFrom returns the later of nbf and iat, in Unix seconds.
func validFrom(claims *jwt.Claims) (from int64) {
	for _, date := range []*jwt.NumericDate{claims.NotBefore, claims.IssuedAt} {
		if date != nil {
			from = max(from, int64(*date))
		}
	}
	return min(from, lastDate)
}
