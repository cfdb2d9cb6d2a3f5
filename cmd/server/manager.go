package main

import (
	"log/slog"
	"net"
	"strings"
)

// manager is the notification socket of a service manager (systemd's Type=notify), or "" if there is
// none.
type manager string

// tell sends state, which holds one sd_notify variable per line.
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

// waitingStatus formats why as a single line, because the manager would parse a second line as another
// variable.
func waitingStatus(why error) string {
	return "STATUS=waiting for a cluster: " + errorText(strings.ReplaceAll(why.Error(), "\n", "; "))
}
