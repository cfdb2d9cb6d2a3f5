package osfs

import (
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A long shortage of descriptors neither spins nor floods the log, and ends soon after one is free.
func TestDescriptorWaitIsPaced(t *testing.T) {
	var began time.Time
	var reported []int // seconds
	report := func(error) { reported = append(reported, int(time.Since(began).Seconds())) }
	for _, fs := range []osFS{{}, {onWait: report}} {
		synctest.Test(t, func(t *testing.T) {
			began = time.Now()
			attempts := 0
			err := fs.retryOpen(func() error {
				if attempts++; attempts < 200 && time.Since(began) < 25*time.Second {
					return syscall.ENFILE
				}
				return nil
			})
			if took := time.Since(began); err != nil || took.Truncate(time.Second) != 25*time.Second {
				t.Errorf("a shortage of 25s took %d attempts in %v: %v", attempts, took, err)
			}
		})
	}
	if !slices.Equal(reported, []int{0, 10, 20}) {
		t.Errorf("the wait was reported after %v seconds", reported)
	}
}
