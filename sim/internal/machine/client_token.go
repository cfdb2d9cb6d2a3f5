package machine

import "dlm/sim/spec"

// credential is what a connection presents. The token counts only if the permissions list it.
// Otherwise the client is authenticated by a certificate with the same name.
type credential struct{ name, token string }

// tokenFile is a client's access token in a plan with Config.TokenFiles. It is empty at first.
type tokenFile struct {
	versions []credential          // that this incarnation has read; the file has the last one
	dialed   map[uint64]credential // by connection
}

func newTokenFile(content credential) tokenFile {
	return tokenFile{versions: []credential{content}, dialed: map[uint64]credential{}}
}

func (f *tokenFile) content() credential { return f.versions[len(f.versions)-1] }

// presented returns the credential of one of the client's connections.
func (c *Client) presented(conn uint64) credential {
	if dialed, ok := c.token.dialed[conn]; ok {
		return dialed
	}
	return credential{name: spec.CallerName(c.id)}
}

// ReplaceToken puts one of a principal's tokens into the client's token file.
func (c *Client) ReplaceToken(principal int, which uint64) {
	name := spec.CallerName(principal)
	next := credential{name, spec.AccessToken(name, which)}
	if !c.up {
		c.token = newTokenFile(next)
		return
	}
	c.Later(0, func() {
		if next.name != c.token.content().name {
			c.cluster.Count("a token file changes to another name")
		}
		c.token.versions = append(c.token.versions, next)
		c.Engine.CredentialsChanged(c.LocalTime())
	})
}
