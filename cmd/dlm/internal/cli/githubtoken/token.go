package githubtoken

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// token is a JWT, and the time by this machine's clock at which it expires.
type token struct {
	text    string
	expires time.Time
}

func (t token) valid() bool { return t.text != "" && !hasPassed(t.expires) }

// hasPassed asks both clocks: the monotonic one stands still while the machine is suspended, and the
// wall clock may be set back.
func hasPassed(t time.Time) bool {
	now := time.Now()
	return !now.Before(t) || !now.Round(0).Before(t)
}

// claims are the times in a JWT, in seconds since 1970 by the issuer's clock.
type claims struct {
	Issued  float64 `json:"iat"`
	Expires float64 `json:"exp"`
}

// claimsOf returns false unless the text is a JWT with an expiry. Only the servers verify the signature.
func claimsOf(text string) (c claims, ok bool) {
	parts := strings.Split(text, ".")
	if len(parts) != 3 {
		return c, false
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &c) != nil {
		return c, false
	}
	return c, c.Expires > 0
}

func (c claims) expiry() time.Time { return time.Unix(int64(c.Expires), 0) }

// life returns how long a new token lasts. If the token says when it was issued, the result does not
// depend on this machine's clock.
func (c claims) life() time.Duration {
	if c.Issued == 0 {
		return time.Until(c.expiry())
	}
	return c.expiry().Sub(time.Unix(int64(c.Issued), 0))
}
