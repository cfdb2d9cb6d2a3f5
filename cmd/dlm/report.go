package main

import (
	"context"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

// The report of an exit status delays the release by at most reportSteps times reportStep. A server
// that is only slow has the report by then, and logs it ahead of the release that follows. Waiting in
// steps keeps a stall of this process from using up the time before the report is sent.
const (
	reportSteps = 6
	reportStep  = 50 * time.Millisecond
)

// reportExit records the command's exit status in the history of each lock. It must precede the end
// of the holds: the client sends a release ahead of other requests, and the server does not record a
// short hold without a report. Errors do not matter, and a server of an earlier release returns one.
func reportExit(locks []*client.Lock, status int) {
	answered := make(chan struct{}, len(locks))
	for _, l := range locks {
		report := &dlmv1.ReportExit{Lock: l.Name(), Token: l.Token(), Status: uint32(status)}
		request := &dlmv1.Request{Op: &dlmv1.Request_ReportExit{ReportExit: report}}
		go func() {
			// The request ends with the session at the latest.
			_, _ = l.Session().Request(context.Background(), "report the exit status", request)
			answered <- struct{}{}
		}()
	}
	step := time.NewTicker(reportStep)
	defer step.Stop()
	for pending, steps := len(locks), reportSteps; pending > 0 && steps > 0; {
		select {
		case <-answered:
			pending--
		case <-step.C:
			steps--
		}
	}
}
