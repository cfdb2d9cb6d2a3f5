package readiness

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
)

func TestAsk(t *testing.T) {
	long := strings.Repeat("x", maxReason)
	for name, c := range map[string]struct {
		answer string
		ready  bool
		why    string
		err    error
	}{
		"ready":            {answer: Preface + Ready, ready: true},
		"not ready":        {answer: Preface + "no leader", why: "no leader"},
		"endless reason":   {answer: Preface + long + long, why: long},
		"another protocol": {answer: "HTTP/1.1 400 Bad Request", err: errors.ErrUnsupported},
		"no answer":        {err: errors.ErrUnsupported},
	} {
		t.Run(name, func(t *testing.T) {
			client, server := net.Pipe()
			go func() {
				defer server.Close()
				_, _ = io.ReadFull(server, make([]byte, len(Preface)))
				_, _ = io.WriteString(server, c.answer)
			}()
			ready, why, err := Ask(t.Context(), client)
			if ready != c.ready || why != c.why || !errors.Is(err, c.err) {
				t.Errorf("got %v, %q, %v", ready, why, err)
			}
		})
	}
}
