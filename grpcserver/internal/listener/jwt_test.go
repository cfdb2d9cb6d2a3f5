package listener

import (
	"context"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/core"
	"dlm/grpcserver/internal/oidc"
	"dlm/internal/refusal"
	"dlm/test/kit/issuer"
)

func TestMarkNeedsACurrentTable(t *testing.T) {
	const url = "https://issuer.test"
	table, err := core.New(core.Config{})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	expired := issuer.New(url).Token("job", "dlm", now.Add(-time.Hour), now.Add(-time.Minute))
	for leads, want := range map[bool][]string{false: {"look", "confirm"}, true: {"look", "confirm", "look"}} {
		var steps []string
		verifier := oidc.New(oidc.Config{
			Audience: "dlm", Issuers: []oidc.Issuer{{Name: "ci", URL: url}}, Date: time.Now,
			WithTable: func(_ context.Context, look func(*core.Core)) error {
				steps = append(steps, "look")
				look(table)
				return nil
			},
		})
		confirm := func() (string, bool) {
			steps = append(steps, "confirm")
			return "c1", leads
		}
		c := &Conn{mux: &Mux{config: Config{Verifier: verifier, ConfirmLeader: confirm}}}
		_, err := c.lookUpAndMark(t.Context(), expired)
		_, marked := refusal.Unused(err)
		if status.Code(err) != codes.Unauthenticated || marked != leads || !slices.Equal(steps, want) {
			t.Errorf("leads: %v, marked: %v after %v: %v", leads, marked, steps, err)
		}
	}
}
