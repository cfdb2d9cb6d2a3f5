//go:build release0.3

package wholecluster

import (
	"context"

	"dlm/client"
	"dlm/grpcserver"
)

func (*machine) setNewerOptions(*grpcserver.Options) {}

// managedClient opens a session for each call.
type managedClient struct{ *client.Client }

func managed(c *client.Client) managedClient { return managedClient{c} }

func (c managedClient) Lock(ctx context.Context, name string) (*client.Lock, error) {
	s, err := c.OpenSession(ctx)
	if err != nil {
		return nil, err
	}
	return s.Lock(ctx, name)
}

func (c managedClient) Lead(ctx context.Context, name string, f func(context.Context, *client.Lock) error) error {
	s, err := c.OpenSession(ctx)
	if err != nil {
		return err
	}
	return s.Lead(ctx, name, f)
}

func (c managedClient) Do(ctx context.Context, name string, f func(context.Context, *client.Lock) error) error {
	return c.Lead(ctx, name, f)
}
