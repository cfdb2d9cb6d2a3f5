package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/supervise"
	"dlm/cmd/internal/human"
)

// Exit codes of dlm itself, beside those of the command that `dlm lock` runs. Numbers are never reused.
const (
	exitFailed      = 1   // anything else
	exitUsage       = 2   // flags or arguments
	exitLost        = 70  // the lock was lost, or the token is not the current hold
	exitNotAcquired = 71  // the lock was not free, or not within --wait
	exitUnreachable = 72  // no server answered, or servers of two clusters did
	exitAbsent      = 73  // no such lock, session or file
	exitDamaged     = 74  // stored bytes are damaged
	exitLimit       = 75  // a limit of the cluster is reached, or a server's disk is full
	exitRefused     = 76  // no right to it, or no trust between dlm and the server
	exitSignal      = 128 // + the number of the signal that ended the command, or dlm
)

const exitCodeHelp = `Exit codes:
      0  success
      1  any other error
      2  usage error
     70  the lock was lost, or the token is not current
     71  the lock was not acquired (--try, --wait)
     72  no server responded, or the servers belong to different clusters
     73  no such lock, session or file
     74  stored data is corrupt
     75  a limit or quota was reached, or a server's disk is full
     76  permission denied, or authentication failed
    126  the command could not be executed (dlm lock)
    127  the command was not found (dlm lock)
  128+N  terminated by signal N`

// exitError ends dlm with a code; err may be nil (nothing is printed then).
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return fmt.Sprint(e.err) }
func (e *exitError) Unwrap() error { return e.err }

// usagef is a wrong argument that only the verb itself could see.
func usagef(format string, args ...any) error {
	return &exitError{exitUsage, fmt.Errorf(format, args...)}
}

// codeOf is the exit code for an error.
func codeOf(err error) int {
	var exit *exitError
	var start *supervise.StartError
	sig := (*signalCause)(nil)
	switch {
	case errors.As(err, &exit):
		return exit.code
	case errors.As(err, &start):
		return start.Code
	case errors.Is(err, client.ErrUnauthenticated), isDenied(err):
		return exitRefused
	case errors.As(err, &sig):
		return exitSignal + int(sig.sig)
	case errors.Is(err, client.ErrNotAcquired), errors.Is(err, client.ErrWaitTimeout):
		return exitNotAcquired
	case errors.Is(err, client.ErrDiskFull): // the call may have ended by a bound, after it was refused again and again
		return exitLimit
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return exitUnreachable
	case errors.Is(err, client.ErrInvalid):
		return exitUsage
	case errors.Is(err, client.ErrLost):
		return exitLost
	case errors.Is(err, client.ErrCluster):
		return exitUnreachable
	case errors.Is(err, client.ErrNotFound):
		return exitAbsent
	case errors.Is(err, client.ErrDamaged):
		return exitDamaged
	case errors.Is(err, client.ErrLimit):
		return exitLimit
	}
	return exitFailed
}

// report is what is printed of an error: what happened, and what to do next.
func (g *globals) report(err error, code int) string {
	if sig := (*signalCause)(nil); errors.As(err, &sig) {
		return "dlm: " + sig.Error()
	}
	if code == exitRefused && !isDenied(err) {
		return refusal(err)
	}
	if errors.As(err, new(*interruptedBackup)) {
		return "dlm: " + err.Error() + "\nThe cluster is serving. Run the backup again, and discard any output of this one."
	}
	if code == exitUnreachable && !errors.Is(err, client.ErrCluster) {
		return g.unreachable(err)
	}
	text := "dlm: " + shorten(say(err))
	if hint := hintFor(err, code); hint != "" {
		text += "\n" + hint
	}
	return text
}

// say is an error in plain words.
func say(err error) string {
	text := err.Error()
	if refused := (*client.Error)(nil); errors.As(err, &refused) {
		text = strings.Replace(text, refused.Error(), wording(refused), 1)
		text = givenUp.ReplaceAllString(text, "")
	}
	return human.Inert(human.Plain(text))
}

// givenUp is how the library begins when it tells how a server has refused a call until that was given up.
var givenUp = regexp.MustCompile(`(context deadline exceeded|` + errNoRoom.Error() + `)(: .*)?; last refused: `)

// wording is a server's refusal without what its reason and its details say twice.
func wording(e *client.Error) string {
	switch e.Reason {
	case dlmv1.Reason_REASON_NOT_ACQUIRED:
		return "the lock is not free"
	case dlmv1.Reason_REASON_WAIT_TIMEOUT:
		return "the wait timed out"
	case dlmv1.Reason_REASON_LOCK_REVOKED:
		return "an operator revoked it" + because(strings.TrimPrefix(e.Detail, "the lock was revoked: "))
	case dlmv1.Reason_REASON_SESSION_REVOKED:
		return "an operator revoked the session" + because(e.Detail)
	case dlmv1.Reason_REASON_SESSION_EXPIRED:
		return "the session expired"
	case dlmv1.Reason_REASON_SESSION_CLOSED:
		return "the session was closed"
	case dlmv1.Reason_REASON_INSTANCE_FENCED:
		return "another process has taken over the session"
	case dlmv1.Reason_REASON_HOLD_LIMIT:
		return "its hold limit expired"
	}
	if e.Detail != "" {
		return strings.ReplaceAll(e.Detail, "\n", `\n`) // it may quote an operator, who must not add lines
	}
	return e.Error()
}

func because(why string) string {
	if why == "" {
		return ""
	}
	return ": " + human.Printable(why)
}

// hintFor is what to do next, if there is something to say about it.
func hintFor(err error, code int) string {
	refused := (*client.Error)(nil)
	switch {
	case isDenied(err):
		return "Check your permissions with 'dlm rights test - VERB NAME'. An operator can change them with 'dlm rights set'."
	case errors.Is(err, client.ErrInvalid) && errors.As(err, &refused) && strings.HasPrefix(refused.Detail, "line "):
		return "See 'dlm rights --help' for the syntax."
	case errors.Is(err, client.ErrInvalid) && errors.As(err, &refused) && aboutLimit.MatchString(refused.Detail):
		return "Run 'dlm limits' to see the allowed values."
	case errors.Is(err, client.ErrWrongLock):
		return "A file is bound to the lock used for its first append. Run 'dlm files' to see which."
	case errors.Is(err, client.ErrNotExclusive):
		return "Changing a file requires an exclusive lock. Acquire it without --shared."
	case errors.Is(err, client.ErrFenced):
		return "Do not use one session from several machines at the same time."
	case errors.Is(err, client.ErrUpgrade):
		return "" // it says what to do
	case errors.Is(err, client.ErrDiskFull):
		return "Free up disk space on the server. Files deleted with 'dlm rm' release their space at the next snapshot."
	case code == exitLimit:
		return "Run 'dlm limits' to see the limits, and 'dlm limits set' to change them."
	case code == exitNotAcquired, errors.Is(err, client.ErrNotAcquired), errors.Is(err, client.ErrWaitTimeout):
		return "To wait for the lock, omit --try or increase --wait. Run 'dlm locks' to see the queue."
	case errors.Is(err, client.ErrNotFound):
		return "Run 'dlm locks', 'dlm sessions' or 'dlm files' to see what exists."
	case errors.Is(err, client.ErrDamaged):
		return "Start any members that are down, and try again. If none has an intact copy, delete the file and append it again from a backup."
	case errors.As(err, &refused) && refused.Reason == dlmv1.Reason_REASON_LOCK_REVOKED:
		return "Stop the work that the lock protects, then run 'dlm release'. The next holder is waiting for that."
	case errors.Is(err, client.ErrLost):
		return "Stop the work that the lock protects. Acquire the lock again before you continue."
	}
	return ""
}

// aboutLimit is how the server says that a number is not within the limits.
var aboutLimit = regexp.MustCompile(`allowed|at most|shortest`)

// How the library and gRPC say that they got no connection, or no answer.
var (
	dialing     = regexp.MustCompile(`.*dial (?:tcp|unix) \S+ (.*?)"?\)*$`)
	rpcPrefix   = regexp.MustCompile(`rpc error: code = \w+ desc = |connection error: desc = |transport: Error while dialing: `)
	unavailable = regexp.MustCompile(`\(unavailable: (.*)\)$`)
	// The first byte of an answer is taken for a kind of message: H of HTTP/1.1, < of a page.
	stranger = regexp.MustCompile(`this is not a lock server.*a message of kind (\d+),`)
)

// refusal is who refused whom, and why.
func refusal(err error) string {
	text := say(err)
	if i := strings.Index(text, "refused"); i >= 0 {
		text = text[i:]
	}
	if who, desc, ok := strings.Cut(text, ": rpc error: "); ok {
		_, desc, _ = strings.Cut(desc, "desc = ")
		text = who + ": " + strings.TrimPrefix(desc, "this server refuses the client: ")
	}
	if strings.Contains(text, "refused the TLS handshake") { // certificates are not the cause
		return "dlm: " + text
	}
	hint := "See 'dlm certs --help' for how to create certificates."
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		hint = "Check that --ca (or DLM_CA) is the CA that signed the server's certificate, and that the " +
			"certificate covers this host ('dlm certs issue --host')."
	}
	return "dlm: " + text + "\n" + hint
}

// unreachable leaves out of the story what only its authors can read.
func (g *globals) unreachable(err error) string {
	text := say(err)
	if refused := (*client.Error)(nil); errors.As(err, &refused) && refused.Reason == dlmv1.Reason_REASON_OVERLOADED {
		return fmt.Sprintf("dlm: %s answers, and refuses for now: %s\n--connect-timeout says how long to try.", g.server, wording(refused))
	}
	if m := stranger.FindStringSubmatch(text); m != nil {
		who := "something that is not a lock server"
		if m[1] == "72" || m[1] == "60" {
			who = "an HTTP server, not a lock server,"
		}
		return fmt.Sprintf("dlm: %s answers at %s\nClients go to the address that the server was given as --listen; --admin is for browsers and metrics.", who, g.server)
	}
	causes := causesOf(text, g.addresses())
	if m := unavailable.FindStringSubmatch(text); m != nil {
		text = strings.TrimPrefix(m[1], g.server+": ")
	}
	if text = plainCause(text); len(causes) == 1 {
		text = strings.TrimPrefix(causes[0], g.server+": ")
	}
	if strings.HasPrefix(text, "the server ") && !strings.Contains(g.server, ",") {
		return fmt.Sprintf("dlm: %s answers: %s", g.server, text)
	}
	if slices.ContainsFunc(causes, isFull) { // a full server is ready, so its status would explain nothing
		return "dlm: no server takes the connection:\n  " + strings.Join(causes, "\n  ")
	}
	if who := g.whoRuns(); who != "" {
		return "dlm: " + who
	}
	if text = " " + text; len(causes) > 1 {
		text = "\n  " + strings.Join(causes, "\n  ")
	}
	return fmt.Sprintf("dlm: no answer from %s:%s\nIs the server running? Set the address with --server or DLM_SERVER, and the timeout with --connect-timeout.", g.server, text)
}

func isFull(cause string) bool { return strings.Contains(cause, "has reached its connection limit") }

// causesOf finds each address's cause in an error of the library, which lists them as "A: why; B: why".
func causesOf(text string, addresses []string) (causes []string) {
	quoted := make([]string, len(addresses))
	for i, address := range addresses {
		quoted[i] = regexp.QuoteMeta(address)
	}
	starts := regexp.MustCompile(`(?:unavailable:|;) (`+strings.Join(quoted, "|")+`): `).FindAllStringSubmatchIndex(text, -1)
	for _, at := range slices.Backward(starts) {
		causes = append(causes, text[at[2]:at[1]]+plainCause(strings.TrimRight(text[at[1]:], ")")))
		text = text[:at[0]]
	}
	slices.Sort(causes)
	return causes
}

// plainCause shortens the reason why an address does not work. One that involves a proxy stays whole.
func plainCause(text string) string {
	if strings.Contains(text, "proxy ") || strings.Contains(text, "name server") {
		return rpcPrefix.ReplaceAllString(text, "")
	}
	if i := strings.LastIndex(text, "rpc error: "); i >= 0 {
		if _, desc, ok := strings.Cut(text[i:], "desc = "); ok {
			text = strings.TrimRight(desc, ")")
		}
	}
	if m := dialing.FindStringSubmatch(text); m != nil {
		text = strings.TrimPrefix(m[1], "connect: ")
	}
	switch {
	case strings.Contains(text, context.DeadlineExceeded.Error()), strings.HasSuffix(text, " did not answer in time"):
		return "it did not answer in time"
	case strings.HasSuffix(text, " closed the connection"):
		return "it closed the connection"
	}
	return text
}
