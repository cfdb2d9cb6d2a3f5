package rig

import (
	"path/filepath"
	"time"

	"dlm/client"
	"dlm/internal/certs"
)

// MutualTLS names the certificates of servers on loopback, and of their clients. Nil means no TLS.
type MutualTLS struct{ Server, Client certs.Files }

// MutualTLSIn names files in dir.
func MutualTLSIn(dir string) *MutualTLS {
	files := func(name string) certs.Files {
		path := filepath.Join(dir, name)
		return certs.Files{CA: filepath.Join(dir, "ca.crt"), Cert: path + ".crt", Key: path + ".key"}
	}
	return &MutualTLS{Server: files("server"), Client: files("client")}
}

// Issue creates the files.
func (m *MutualTLS) Issue() error {
	const lifetime = 24 * time.Hour
	dir := filepath.Dir(m.Server.CA)
	if _, err := certs.CreateCA(dir, "test", lifetime); err != nil {
		return err
	}
	for _, r := range []certs.Request{{Name: "server", Hosts: []string{"localhost"}}, {Name: "client"}} {
		r.Lifetime = lifetime
		if _, _, err := certs.Issue(dir, r); err != nil {
			return err
		}
	}
	return nil
}

// ServerArgs returns a server's flags.
func (m *MutualTLS) ServerArgs() []string {
	if m == nil {
		return nil
	}
	return []string{"--tls-cert", m.Server.Cert, "--tls-key", m.Server.Key, "--tls-client-ca", m.Server.CA}
}

// ClientOptions returns a client's options.
func (m *MutualTLS) ClientOptions() []client.Option {
	if m == nil {
		return nil
	}
	return []client.Option{client.WithTLS(m.Client.CA, m.Client.Cert, m.Client.Key)}
}
