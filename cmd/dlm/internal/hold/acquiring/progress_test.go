package acquiring

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

func TestLogGetsChangesAtDoublingIntervals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		var looks []time.Duration
		began := time.Now()
		p := &progress{out: &log, look: func(context.Context) waitStatus {
			waited := time.Since(began)
			looks = append(looks, waited)
			holder := &dlmv1.Holder{Session: 1, Token: 1, Label: "job1"}
			if waited > 5*time.Minute {
				holder = &dlmv1.Holder{Session: 2, Token: 2, Label: "job2"}
			}
			o := explained(&dlmv1.Obstacle{Lock: "a", Holders: []*dlmv1.Holder{holder}})
			o.listing.Stamp = uint64(waited)
			return waitStatus{name: "a", obstacle: o}
		}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		p.run(ctx)
		if got, want := fmt.Sprint(looks), "[1s 1m1s 3m1s 7m1s 15m1s 31m1s]"; got != want {
			t.Errorf("it looked after %s, want %s", got, want)
		}
		if got := fmt.Sprint(labels.FindAllString(log.String(), -1)); got != "[job1 job2]" {
			t.Errorf("want one line for each holder:\n%s", &log)
		}
	})
}
