package audit

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRefusedTokensAreLimitedBySubject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := New(slog.New(slog.NewTextHandler(&out, nil)))
		for range 2000 {
			log.TokenRefused("@oidc:k8s:billing", "a former audience")
		}
		log.TokenRefused("@oidc:k8s:orders", "a former audience")
		log.Denied("@oidc:k8s:billing", "no permission")
		time.Sleep(time.Minute)
		log.TokenRefused("@oidc:k8s:billing", "a former audience")

		for text, want := range map[string]int{
			"audit=unverified who=@oidc:k8s:billing": 2,
			"audit=unverified who=@oidc:k8s:orders":  1,
			"audit=denied who=@oidc:k8s:billing":     1,
			"not_logged_before=1999":                 1,
		} {
			if got := strings.Count(out.String(), text); got != want {
				t.Errorf("%d lines have %q, want %d", got, text, want)
			}
		}
	})
}
