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
