package transport

import (
	"context"
	"errors"
	"fmt"
	"net"

	"dlm/internal/memberid"
	"dlm/replica/admission"
)

var errNotConnected = errors.New("there is no connection to the member")

// DialForward opens a connection on which a client is forwarded to a member. It dials the IP address at
// which this server is already connected to the member, so it needs no DNS lookup, and verifies who
// answers.
func (m *Mesh) DialForward(ctx context.Context, member uint64) (net.Conn, error) {
	endpoint := m.endpoint(member)
	if endpoint == "" {
		return nil, errNotConnected
	}
	raw, err := m.connect(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	var stream net.Conn
	err = handshake(ctx, raw, func(context.Context) error {
		self := m.host.Identity()
		var theirs greeting
		if stream, theirs, err = m.credentials.initiate(raw, ForwardPreface, self); err != nil {
			return err
		}
		if theirs.Cluster != self.Cluster || theirs.Member != member {
			return fmt.Errorf("member %s of cluster %x answers at %s", memberid.Format(theirs.Member), theirs.Cluster, endpoint)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return stream, nil
}

// AcceptForward authenticates a connection that began with ForwardPreface.
func (m *Mesh) AcceptForward(in Incoming) error {
	return handshake(m.ctx, in, func(context.Context) error {
		self := m.host.Identity()
		theirs, err := m.credentials.respond(in, self)
		switch {
		case err != nil:
			return err
		case theirs.Cluster != self.Cluster:
			return fmt.Errorf("it forwards a client of another cluster, %x", theirs.Cluster)
		case theirs.otherCA && !admission.AcceptsOtherCA(m.host.Hello(), theirs.Member):
			return errOtherCA
		}
		return nil
	})
}
