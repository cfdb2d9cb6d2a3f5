package spec

import "fmt"

// Callers is the number of principals. Client n authenticates as principal n % Callers.
const Callers = 3

// CallerName returns the name of a client's principal.
func CallerName(client int) string { return fmt.Sprintf("caller-%d", client%Callers) }

// TokensEach is the number of access tokens per principal.
const TokensEach = 2

// AccessToken returns one of a principal's access tokens. A client presents its token if the
// permissions list it, and otherwise its certificate.
func AccessToken(name string, which uint64) string {
	return fmt.Sprintf("%s has token %d", name, which%TokensEach)
}

// ExpiryFormat formats and scans the minutes and seconds of a token's date. Simulated clocks begin in 1970.
const ExpiryFormat = "1970-01-01T00:%02d:%02dZ"
