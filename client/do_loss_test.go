package client

import (
	"errors"
	"fmt"
	"testing"
)

func TestWhichErrorsOfTheReleaseFailTheWork(t *testing.T) {
	rolledBack := errors.New("the cluster has restarted from older data")
	for cause, fails := range map[error]bool{
		ErrRevoked: true, ErrCluster: true, rolledBack: true,
		ErrExpired: false, ErrHoldLimit: false, ErrSessionClosed: false, ErrClosed: false,
	} {
		if loss := asLoss(fromCluster(fmt.Errorf("%w: %w", ErrLost, cause))); (loss != nil) != fails {
			t.Errorf("%v gives %v", cause, loss)
		}
	}
}
