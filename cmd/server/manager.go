package main

import (
	"log/slog"
	"net"
	"strings"
)

// manager is the socket of a service manager that wants to know when the server serves (systemd's Type=notify); empty for none.
type manager string

// tell sends variables of the protocol, one a line.
func (m manager) tell(logger *slog.Logger, state string) {
	if m == "" {
		return
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: string(m), Net: "unixgram"})
	if err == nil {
		defer conn.Close()
		_, err = conn.Write([]byte(state))
	}
	if err != nil {
		logger.Warn("cannot notify the service manager", "state", state, "socket", string(m), "error", err)
	}
}

// waitingStatus is one line, because the manager would take a second one for another variable.
func waitingStatus(why error) string {
	return "STATUS=waiting for a cluster: " + errorText(strings.ReplaceAll(why.Error(), "\n", "; "))
}
