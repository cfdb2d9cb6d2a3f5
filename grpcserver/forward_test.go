package grpcserver

import (
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/client"
	"dlm/grpcserver/internal/listener"
)

// TestTokenIsNotForwarded: the leader is on another machine, and nothing is encrypted. A client on the follower's machine may send it a token, and
// the follower keeps it.
func TestTokenIsNotForwarded(t *testing.T) {
	var far atomic.Bool
	all, _ := startStableGroup(timeout(t), t, func(o *Options) { o.near = func(c net.Conn) bool { return listener.OneMachine(c) && !far.Load() } })
	leader, follower := all[0], all[1]
	leader.giveRights()
	const token = "dlm_somebodys"
	withToken := func() error {
		c, err := client.Dial(follower.address, client.WithToken(func() (string, error) { return token, nil }))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_, err = c.OpenSession(timeout(t))
		return err
	}
	overHTTP := func(header string) (int, string) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+follower.address+"/v1/status", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", header)
		a, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Body.Close()
		body, _ := io.ReadAll(a.Body)
		return a.StatusCode, string(body)
	}
	overGRPC := func() (*grpc.ClientConn, dlmv1grpc.LocksClient) {
		cc, err := grpc.NewClient("passthrough:///"+follower.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		return cc, dlmv1grpc.NewLocksClient(cc)
	}
	ask := func(c dlmv1grpc.LocksClient, header string) error {
		ctx := metadata.AppendToOutgoingContext(timeout(t), "authorization", header)
		_, err := c.Query(ctx, &dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}})
		return err
	}

	const nobodys, stays = "unknown access token", "the connection to the leader is not encrypted"
	if err := withToken(); err == nil || !strings.Contains(err.Error(), nobodys) {
		t.Errorf("the leader on the same machine is not asked: %v", err)
	}
	far.Store(true)
	if err := withToken(); err == nil || !strings.Contains(err.Error(), stays) {
		t.Errorf("a client of the library hears %v", err)
	}
	if code, body := overHTTP("Bearer " + token); code != http.StatusForbidden || !strings.Contains(body, stays) {
		t.Errorf("over HTTP the answer is %d %s", code, body)
	}
	if code, body := overHTTP("Basic b3RoZXI="); code != http.StatusOK {
		t.Errorf("without a token the answer over HTTP is %d %s", code, body)
	}
	cc, c := overGRPC()
	defer cc.Close()
	if err := ask(c, "Basic b3RoZXI="); err != nil {
		t.Errorf("without a token the answer over gRPC is %v", err)
	}
	for _, word := range []string{"Bearer ", "bearer "} {
		cc, c := overGRPC()
		if err := ask(c, word+token); err == nil || !strings.Contains(err.Error(), stays) {
			t.Errorf("over gRPC, with %q, the client hears %v", word, err)
		}
		_ = cc.Close()
	}
}
