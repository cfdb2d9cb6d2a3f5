package fleet

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"dlm/client"
	"dlm/internal/certs"
	"dlm/test/kit/rig"
)

// DLM is the Service of our server and Go client.
func DLM(s Settings, dir string) (*Cluster, error) {
	members, err := rig.NewCluster(s.Server, dir, 3)
	if err != nil {
		return nil, err
	}
	var options []client.Option
	if s.TLS {
		if err := requireTLS(members, dir); err != nil {
			return nil, err
		}
		theirs := certificates(dir, "client")
		options = append(options, client.WithTLS(theirs.CA, theirs.Cert, theirs.Key))
	}
	dial := func() (*client.Client, error) {
		return client.Dial(strings.Join(members.Addresses, ","), options...)
	}
	return &Cluster{
		Cluster: members,
		Dial: func() (Client, error) {
			c, err := dial()
			return dlmClient{c}, err
		},
		Leader: func(ctx context.Context) (int, error) {
			watcher, err := dial()
			if err != nil {
				return 0, err
			}
			defer watcher.Leave()
			return rig.WaitHealthy(ctx, watcher, members.Addresses)
		},
	}, nil
}

// requireTLS issues certificates in dir, and makes the members use them.
func requireTLS(members *rig.Cluster, dir string) error {
	if _, err := certs.CreateCA(dir, "fleet", time.Hour); err != nil {
		return err
	}
	for _, r := range []certs.Request{{Name: "server", Hosts: []string{"localhost"}}, {Name: "client"}} {
		r.Lifetime = time.Hour
		if _, _, err := certs.Issue(dir, r); err != nil {
			return err
		}
	}
	plain, own := members.Command, certificates(dir, "server")
	members.Command = func(member int) *exec.Cmd {
		cmd := plain(member)
		cmd.Args = append(cmd.Args, "--tls-cert", own.Cert, "--tls-key", own.Key, "--tls-client-ca", own.CA)
		return cmd
	}
	return nil
}

func certificates(dir, name string) certs.Files {
	return certs.Files{CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, name+".crt"), Key: filepath.Join(dir, name+".key")}
}

type dlmClient struct{ *client.Client }

func (c dlmClient) Open(ctx context.Context, ttl time.Duration) (Session, error) {
	session, err := c.OpenSession(ctx, client.WithTTL(ttl))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, name string) (Lock, error) { return session.Lock(ctx, name) }, nil
}
