package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"dlm/client"
)

// estate is what a killed dlm leaves behind: a session that has the lock until its TTL has passed, and the directory of a socket. The
// guardian sees to both when nobody is left who works under the lock.
type estate struct {
	session uint64 // 0: the lock is to be kept
	server  string
	socket  string // with a path; "" = there is none
}

// The guardian gets it as variables.
const (
	envEstateSession = "DLM_GUARDED_SESSION"
	envEstateSocket  = "DLM_GUARDED_SOCKET"
)

func (e estate) environment() []string {
	return environ("DLM_SERVER="+e.server, fmt.Sprintf("%s=%d", envEstateSession, e.session), envEstateSocket+"="+e.socket)
}

// settleEstate takes the session over from the dead and closes it: the lock is free at once. If no server answers it ends with its TTL.
func settleEstate() {
	if socket := os.Getenv(envEstateSocket); socket != "" {
		_ = os.Remove(socket)
		_ = os.Remove(filepath.Dir(socket))
	}
	session, err := numberFromEnv(envEstateSession)
	if err != nil || session == 0 {
		return
	}
	keys := keysFromEnv()
	opts, err := keys.options()
	if err != nil {
		return
	}
	c, err := client.Dial(os.Getenv("DLM_SERVER"), opts...)
	if err != nil {
		return
	}
	defer c.Leave()
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if s, err := c.AttachSession(ctx, session); err == nil {
		_ = s.Close(ctx)
	}
}
