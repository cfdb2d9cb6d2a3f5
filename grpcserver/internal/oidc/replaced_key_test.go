package oidc

import (
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"dlm/core"
)

// A token stays verified only while the issuer lists the key that signed it. A key ID proves nothing:
// an issuer may give it to the key's replacement, or use no IDs.
func TestReplacedKeyVerifiesNothing(t *testing.T) {
	for name, ids := range map[string]struct{ old, next string }{
		"new ID": {"1", "2"}, "same ID": {"1", "1"}, "no IDs": {"", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				oldKey, oldToken := keyAndToken(ids.old)
				nextKey, nextToken := keyAndToken(ids.next)
				var listed atomic.Value
				listed.Store([]jose.JSONWebKey{oldKey})
				v := start(t, newTable(), handler(func(w http.ResponseWriter, _ *http.Request) {
					_ = json.NewEncoder(w).Encode(map[string]any{"issuer": address, "jwks_uri": address, "keys": listed.Load()})
				}), ci)
				connected := expect(t, v, oldToken, "")
				publish := func(want core.KeyState, keys ...jose.JSONWebKey) {
					t.Helper()
					listed.Store(keys)
					time.Sleep(refreshEvery + time.Second)
					if got := connected.Key(); got != want {
						t.Fatalf("the old token has the key state %d, want %d", got, want)
					}
					expect(t, v, nextToken, "")
				}
				publish(core.KeyVerified, oldKey, nextKey)
				publish(core.KeyRefused, nextKey)
				expect(t, v, oldToken, "signature")
			})
		})
	}
}

// keyAndToken returns a new public key, and a token that it verifies.
func keyAndToken(id string) (jose.JSONWebKey, string) {
	_, private, _ := ed25519.GenerateKey(nil)
	key := jose.JSONWebKey{KeyID: id, Key: private}
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, nil))
	claims := `{"iss":"` + address + `","aud":"dlm","sub":"job","exp":4e9}`
	return key.Public(), must(must(signer.Sign([]byte(claims))).CompactSerialize())
}
