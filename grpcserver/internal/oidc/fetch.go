package oidc

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"dlm/internal/textfile"
)

const (
	discoveryPath     = "/.well-known/openid-configuration"
	apiServerKeysPath = "/openid/v1/jwks"

	fetchTimeout = 30 * time.Second
	maxDocument  = 1 << 20
	minRSABits   = 2048
	// maxUnusable bounds the warnings of one fetch.
	maxUnusable = 64
)

// fetchKeys reads an issuer's discovery document and its keys. The transport may be nil.
func (i Issuer) fetchKeys(ctx context.Context, transport http.RoundTripper) (*keySet, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	if transport == nil {
		transport = i.newTransport()
	}
	name, keysURL, err := i.discover(ctx, transport)
	if err != nil {
		return nil, err
	}
	var published struct{ Keys []json.RawMessage }
	if err := i.get(ctx, transport, keysURL, &published); err != nil {
		return nil, err
	}
	if published.Keys == nil {
		return nil, fmt.Errorf("%s has no list of keys", keysURL)
	}
	set := &keySet{issuer: name}
	for _, text := range published.Keys {
		set.add(text)
	}
	set.unusable = set.unusable[:min(len(set.unusable), maxUnusable)]
	return set, nil
}

// discover returns the value of the "iss" claim in the issuer's JWTs, and the address of its keys.
func (i Issuer) discover(ctx context.Context, transport http.RoundTripper) (name, keysURL string, err error) {
	var document struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	base := strings.TrimSuffix(i.URL, "/")
	switch err := i.get(ctx, transport, base+discoveryPath, &document); {
	case err != nil:
		return "", "", err
	case document.Issuer == "":
		return "", "", errors.New("the discovery document names no issuer")
	case i.isAPIServer(): // so the bearer token goes to no other host
		return document.Issuer, base + apiServerKeysPath, nil
	case !sameURL(document.Issuer, i.URL):
		return "", "", fmt.Errorf("the discovery document names the issuer %.200q, not %q", document.Issuer, i.URL)
	case !isHTTPS(document.Keys):
		return "", "", fmt.Errorf("the discovery document's jwks_uri %.200q is no https address", document.Keys)
	}
	return document.Issuer, document.Keys, nil
}

// get decodes a JSON document. It follows no redirect.
func (i Issuer) get(ctx context.Context, transport http.RoundTripper, address string, to any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	bearer, err := i.bearer()
	if err != nil {
		return err
	}
	if bearer != "" {
		request.Header.Set("Authorization", "Bearer "+bearer)
	}
	response, err := transport.RoundTrip(request)
	if err == nil {
		defer response.Body.Close()
		err = decode(response, to)
	}
	if err != nil {
		return fmt.Errorf("GET %s: %w", address, err)
	}
	return nil
}

func decode(response *http.Response, to any) error {
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d %s", response.StatusCode, http.StatusText(response.StatusCode))
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxDocument+1))
	if err != nil {
		return err
	}
	if len(body) > maxDocument {
		return fmt.Errorf("the response exceeds %d bytes", maxDocument)
	}
	return json.Unmarshal(body, to)
}

// add parses a published key and adds it to the set. It skips a key that is not a strong public key for
// signatures, as RFC 7517 asks.
func (set *keySet) add(text []byte) {
	var label struct{ Kid, Use string }
	_ = json.Unmarshal(text, &label) // parseKey reports what is malformed
	k, err := parseKey(text)
	switch {
	case err == nil:
		set.keys = append(set.keys, k)
	case label.Use != "enc": // issuers publish encryption keys on purpose
		set.unusable = append(set.unusable, unusableKey{fmt.Sprintf("%.100s", label.Kid), fmt.Sprintf("%.200s", err)})
	}
}

func parseKey(text []byte) (k key, err error) {
	if err := k.UnmarshalJSON(text); err != nil {
		return k, err
	}
	if !k.IsPublic() {
		return k, errors.New("it is not a public key")
	}
	if k.Use != "" && k.Use != "sig" {
		return k, fmt.Errorf("its use is %q, not \"sig\"", k.Use)
	}
	if public, isRSA := k.Key.(*rsa.PublicKey); isRSA {
		if public.N.BitLen() < minRSABits {
			return k, fmt.Errorf("it has %d bits, but needs at least %d", public.N.BitLen(), minRSABits)
		}
		k.Algorithm = cmp.Or(k.Algorithm, string(jose.RS256)) // RFC 8725 allows one algorithm for each key
	}
	thumbprint, err := k.Thumbprint(crypto.SHA256)
	k.thumbprint = string(thumbprint)
	return k, err
}

// unusableKey is a published key that verifies nothing.
type unusableKey struct{ id, reason string }

// key is a public key of an issuer.
type key struct {
	jose.JSONWebKey
	thumbprint string // identifies it even if the issuer reuses its ID
}

// roots reads the CA file. Without one it returns nil, which selects the system's roots.
func (i Issuer) roots() (*x509.CertPool, error) {
	if i.CAFile == "" {
		return nil, nil
	}
	text, err := textfile.Read(i.CAFile)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate in PEM format", i.CAFile)
	}
	return pool, nil
}

// bearer reads the token file, if there is one.
func (i Issuer) bearer() (string, error) {
	if i.TokenFile == "" {
		return "", nil
	}
	text, err := textfile.Read(i.TokenFile)
	if err != nil {
		return "", err
	}
	words := strings.Fields(string(text))
	if len(words) != 1 {
		return "", fmt.Errorf("%s must contain one token, but has %d words", i.TokenFile, len(words))
	}
	return words[0], nil
}
