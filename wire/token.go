package wire

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
)

// TokenPreface replaces [Preface] for a client that authenticates with an access token. It is
// followed by a message of kind 3 that contains the token, and then by ordinary messages.
const TokenPreface = "DLM\x04\r\n\r\n"

// kindToken is valid only directly after TokenPreface.
const kindToken = 3

// TokenPrefix is the prefix of every access token. A credential without it is a JWT, or is meant
// for some other service.
const TokenPrefix = "dlm_"

// MaxToken is the maximum length of an access token, in bytes.
const MaxToken = 4 << 10

// MaxJWT is the maximum length of a JWT that is sent in place of an access token.
const MaxJWT = 8 << 10

// IsJWT reports whether a token has the shape of a JWT: three parts in base64url, of which the first
// begins a JSON object. It checks neither the length nor the signature.
func IsJWT(token string) bool {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_."
	beginsObject := strings.HasPrefix(token, "ey") || strings.HasPrefix(token, "ew")
	return beginsObject && strings.Count(token, ".") == 2 && strings.Trim(token, alphabet) == ""
}

func maxLength(token string) int {
	if IsJWT(token) {
		return MaxJWT
	}
	return MaxToken
}

// BeginAs is like [Begin] but also sends an access token. The token travels in the clear unless the
// connection is encrypted.
func BeginAs(raw net.Conn, token string, most int) (*Conn, error) {
	if token == "" {
		return nil, tokenSizeError(token)
	}
	return Opening{Token: token}.Begin(raw, most)
}

func tokenSizeError(token string) error {
	return fmt.Errorf("%w: the access token is %d bytes, want 1 to %d", ErrTooLarge, len(token), maxLength(token))
}

// ReadToken reads the token that follows [TokenPreface]. It does not read past the token.
func ReadToken(raw io.Reader) (string, error) {
	var header [headerBytes]byte
	if _, err := io.ReadFull(raw, header[:]); err != nil {
		return "", err
	}
	length := binary.BigEndian.Uint32(header[1:])
	if header[0] != kindToken || length == 0 || length > MaxJWT {
		return "", fmt.Errorf("%w: expected an access token after the preface, got a message of kind %d with %d bytes", ErrMalformed, header[0], length)
	}
	token := make([]byte, length)
	_, err := io.ReadFull(raw, token)
	return string(token), err
}
