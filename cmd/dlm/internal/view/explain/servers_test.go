package explain

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
)

// The report has the reasons that the authenticated client got. Nothing listens at these addresses,
// so a probe could not supply them.
func TestReportHasEachServersReason(t *testing.T) {
	at := func(address string, code codes.Code, why string) error {
		return &client.ServerError{Address: address, Err: status.Error(code, why)}
	}
	const a, b = "unix:a", "unix:b"
	for _, c := range []struct {
		kind, first, second error
		want                string
	}{
		{
			client.ErrUnavailable, at(b, codes.Unavailable, "no leader; unix:a: (down)"), at(a, codes.Unavailable, "no cluster"),
			"dlm: no server is ready:\n  unix:a: no cluster\n  unix:b: no leader; unix:a: (down)\n",
		},
		{
			client.ErrUnavailable, at(a, codes.ResourceExhausted, "full"), at(b, codes.Unavailable, "no leader"),
			"dlm: no server takes the connection:\n  unix:a: full\n  unix:b: no leader",
		},
		{
			client.ErrUnauthenticated, at(a, codes.Unauthenticated, "expired"), at(b, codes.Unauthenticated, "no TLS"),
			"dlm: refused by unix:a: expired\n  and by unix:b: no TLS\n",
		},
	} {
		err := fmt.Errorf("client: status: %w: %w; %w", c.kind, c.first, c.second)
		if got := Report(&cli.Globals{Server: a + "," + b}, err, exit.CodeOf(err)); !strings.HasPrefix(got, c.want) {
			t.Errorf("got:\n%s\nwant:\n%s", got, c.want)
		}
	}
}

// Whether a refusal arrives before the timeout depends on timing, so it must not change the report's
// form. That form has the advice to list the other members.
func TestReportOfOneServerThatIsNotReady(t *testing.T) {
	const address = "unix:a"
	refusal := &client.ServerError{Address: address, Err: status.Error(codes.Unavailable, "no leader")}
	err := fmt.Errorf("client: status: %w: %w", client.ErrUnavailable, refusal)
	const want = "dlm: no server is ready:\n  unix:a: no leader\nIf the cluster has other members"
	if got := Report(&cli.Globals{Server: address}, err, exit.CodeOf(err)); !strings.HasPrefix(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestLastRejectionReplacesTheTimeout(t *testing.T) {
	full := &client.Error{Reason: dlmv1.Reason_REASON_DISK_FULL, Detail: "2 MiB are left"}
	refused := func(why error) error { return fmt.Errorf("%w; last refused: %w", why, full) }
	for _, cause := range []error{
		refused(context.DeadlineExceeded), refused(ErrDiskFull),
		fmt.Errorf("%w: %w", context.DeadlineExceeded, refused(client.ErrDeadline)),
	} {
		if got := Text(fmt.Errorf("client: append: %w", cause)); got != "append: 2 MiB are left" {
			t.Errorf("%v: %s", cause, got)
		}
	}
}
