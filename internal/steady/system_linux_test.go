package steady

import (
	"testing"
	"testing/synctest"
	"time"
)

// An offset that moved with time would cost each call of Now three more system calls.
func TestOffsetStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := system{}.offset()
		time.Sleep(time.Hour)
		if after := (system{}).offset(); after != before {
			t.Errorf("the offset has moved by %v", time.Duration(after-before))
		}
	})
}
