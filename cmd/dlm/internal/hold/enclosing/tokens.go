package enclosing

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"time"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/giveup"
)

// This file lets a nested command borrow the JWTs of the enclosing `dlm lock`. Here, "token" means a
// JWT, not a fencing token.

// tokensTimeout is short, because the enclosing dlm may be suspended, and its tokens are rarely needed.
const tokensTimeout = 500 * time.Millisecond

// AcceptedTokens returns the JWTs with which the innermost enclosing `dlm lock` keeps its session.
// current is the JWT in this process's token file, and the enclosing dlm answers only if its own token
// file has the same one. With the result, a nested command can read the lock and its files while the
// cluster cannot verify the current JWT.
func AcceptedTokens(current string) []string {
	holds := Holds()
	if len(holds) == 0 {
		return nil
	}
	control, err := Dial(holds[len(holds)-1])
	if err != nil {
		return nil
	}
	defer control.Close()
	if _, trusted := PeerOf(control.Conn); !trusted {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnEnclosing(tokensTimeout))
	defer cancel()
	resp, _ := control.RoundTrip(ctx, Request{Op: "lease", TokenProof: proofOf(current)})
	return resp.AcceptedTokens
}

// proofOf returns the proof that a process has a token. It is a hash, because the enclosing dlm may have
// another identity, and must not learn the token.
func proofOf(token string) []byte {
	hash := sha256.Sum256([]byte("control socket " + token))
	return hash[:]
}

// acceptedTokens reveals the session's tokens only to a process that can read the token file.
func (s *Socket) acceptedTokens(proof []byte) []string {
	if proof == nil {
		return nil
	}
	own := cli.CredentialsFromEnv()
	if token := own.Token(); token == "" || subtle.ConstantTimeCompare(proof, proofOf(token)) == 0 {
		return nil
	}
	return s.l.Session().Client().AcceptedTokens()
}
