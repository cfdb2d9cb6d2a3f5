package fleet

import (
	"context"
	"errors"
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
	admins, err := rig.FreeAddresses(len(members.Addresses))
	if err != nil {
		return nil, err
	}
	var secure *rig.MutualTLS
	if s.TLS {
		secure = rig.MutualTLSIn(dir)
	}
	addFlags(members, admins, secure)
	options := secure.ClientOptions()
	dial := func() (*client.Client, error) {
		own := append([]client.Option{client.WithNetwork(fromRandomHost())}, options...)
		return client.Dial(strings.Join(members.Addresses, ","), own...)
	}
	return &Cluster{
		Cluster: members,
		Form:    func(ctx context.Context) error { return members.Bootstrap(ctx, options...) },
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
		Counters: func(ctx context.Context) (c Counters, err error) {
			for _, admin := range admins {
				err = errors.Join(err, c.scrape(ctx, admin))
			}
			return c, err
		},
	}, nil
}

// addFlags makes the members serve metrics, and use a certificate unless m is nil.
func addFlags(members *rig.Cluster, admins []string, m *rig.MutualTLS) {
	plain := members.Command
	members.Command = func(member int) *exec.Cmd {
		cmd := plain(member)
		cmd.Args = append(cmd.Args, m.ServerArgs()...)
		cmd.Args = append(cmd.Args, "--admin", admins[member])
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
