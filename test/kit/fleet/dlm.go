package fleet

import (
	"context"
	"os/exec"
	"strings"
	"time"

	"dlm/client"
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
		m := rig.MutualTLSIn(dir)
		if err := m.Issue(); err != nil {
			return nil, err
		}
		requireTLS(members, m)
		options = append(options, m.ClientOptions()...)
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

// requireTLS makes the members use a certificate.
func requireTLS(members *rig.Cluster, m *rig.MutualTLS) {
	plain := members.Command
	members.Command = func(member int) *exec.Cmd {
		cmd := plain(member)
		cmd.Args = append(cmd.Args, m.ServerArgs()...)
		return cmd
	}
}

type dlmClient struct{ *client.Client }

func (c dlmClient) Open(ctx context.Context, ttl time.Duration) (Session, error) {
	session, err := c.OpenSession(ctx, client.WithTTL(ttl))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, name string) (Lock, error) { return session.Lock(ctx, name) }, nil
}
