package redact

import (
	"strings"

	"dlm/internal/lazy"
)

// hexWord includes a slash on either side, to tell the paths of container volumes from secrets.
var hexWord = lazy.Regexp(`/?[0-9a-fA-F]{64,}/?`)

// PeerSecrets replaces what 'openssl rand -hex 32' prints. A lock's name may look the same, so it is
// only for the error that ends a server.
func PeerSecrets(text string) string {
	return hexWord().ReplaceAllStringFunc(text, func(word string) string {
		if strings.Contains(word, "/") {
			return word
		}
		return "[redacted]"
	})
}
