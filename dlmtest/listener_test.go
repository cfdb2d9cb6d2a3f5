package dlmtest

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"
)

// timesOutOnce fails its first read, as a connection does whose timer fired late.
type timesOutOnce struct {
	net.Conn
	fired bool
}

func (*timesOutOnce) SetReadDeadline(time.Time) error { return nil }

func (c *timesOutOnce) Read([]byte) (int, error) {
	if !c.fired {
		c.fired = true
		return 0, os.ErrDeadlineExceeded
	}
	return 1, nil
}

func TestOnlyAPassedDeadlineFailsARead(t *testing.T) {
	for deadline, want := range map[time.Time]error{{}: nil, time.Now().Add(time.Hour): nil, time.Unix(1, 0): os.ErrDeadlineExceeded} {
		c := &accepted{Conn: &timesOutOnce{}, deadline: deadline}
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, want) {
			t.Errorf("deadline %v: got %v, want %v", deadline, err, want)
		}
	}
}
