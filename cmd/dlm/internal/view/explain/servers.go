package explain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/serverprobe"
	"dlm/cmd/internal/human"
)

// serverErrors are the reasons why the client could not use the servers, sorted by address.
type serverErrors []*client.ServerError

func serverErrorsOf(err error) serverErrors {
	all := client.ServerErrors(err)
	slices.SortStableFunc(all, func(a, b *client.ServerError) int { return strings.Compare(a.Address, b.Address) })
	return all
}

// with returns the errors that have one of the causes.
func (s serverErrors) with(causes ...client.Cause) serverErrors {
	return slices.DeleteFunc(slices.Clone(s), func(e *client.ServerError) bool {
		return !slices.Contains(causes, e.Cause())
	})
}

func (s serverErrors) has(causes ...client.Cause) bool { return len(s.with(causes...)) > 0 }

// lines describes each error, and joins the descriptions with between.
func (s serverErrors) lines(between string) string {
	lines := make([]string, len(s))
	for i, e := range s {
		lines[i] = human.Inert(e.Address) + ": " + detailOf(e)
	}
	return strings.Join(lines, between)
}

func detailOf(e *client.ServerError) string {
	return human.Inert(human.Plain(withoutRefusalPrefix(e.Detail())))
}

// withoutRefusalPrefix removes a prefix of the server's message that would repeat the report's "refused
// by".
func withoutRefusalPrefix(text string) string {
	return strings.Replace(text, "this server refuses the client: ", "", 1)
}

const certificatesHint = "\nSee 'dlm certs --help' for how to create certificates."

// authFailureReport says which side refused the connection, and why.
func authFailureReport(err error) string {
	servers := serverErrorsOf(err)
	text := "dlm: " + withoutRefusalPrefix(Text(err))
	if len(servers) > 0 {
		text = "dlm: refused by " + servers.lines("\n  and by ")
	}
	switch {
	case servers.has(client.CauseTLSVersion): // certificates are not the cause
		return text
	case servers.has(client.CauseServerCertificate):
		return text + "\nCheck that --ca (or DLM_CA) is the CA that signed the server's certificate, and that the " +
			"certificate covers this host ('dlm certs issue' with --host)."
	}
	return text + certificatesHint
}

// unreachableReport explains why no server has served a call.
func unreachableReport(g *cli.Globals, err error) string {
	if detail, missing := MissingKey(err); missing {
		return fmt.Sprintf("dlm: %s answers, and refuses for now: %s\n"+
			"A new key takes up to 10s. If this lasts, check in the servers' logs that they can reach the issuer, "+
			"and that they accept the token's audience.",
			g.Server, detail)
	}
	if refused := (*client.Error)(nil); errors.As(err, &refused) && refused.Reason == dlmv1.Reason_REASON_OVERLOADED {
		return fmt.Sprintf("dlm: %s answers, and refuses for now: %s\n--connect-timeout says how long to try, and so does the --wait of a lock.",
			g.Server, rejectionText(refused))
	}
	servers := serverErrorsOf(err)
	switch {
	case servers.has(client.CauseHTTP):
		return foreignReport("an HTTP server, not a lock server,", servers.with(client.CauseHTTP)[0])
	case servers.has(client.CauseOtherProtocol):
		return foreignReport("something that is not a lock server", servers.with(client.CauseOtherProtocol)[0])
	case servers.has(client.CauseFull) && len(g.Addresses()) == 1:
		return fmt.Sprintf("dlm: %s answers: %s", g.Server, detailOf(servers.with(client.CauseFull)[0]))
	case servers.has(client.CauseFull): // a server at its connection limit still reports that it is ready
		return "dlm: no server takes the connection:\n  " + servers.lines("\n  ")
	}
	told := map[string]string{}
	for _, e := range servers.with(client.CauseNotReady, client.CauseCredentials, client.CauseServerCertificate) {
		told[e.Address] = detailOf(e)
	}
	if statuses := serverprobe.ServerStatuses(g, told); statuses != "" {
		return "dlm: " + statuses
	}
	return fmt.Sprintf("dlm: no answer from %s:%s\n"+
		"Is the server running? Set the address with --server or DLM_SERVER, and the timeout with --connect-timeout.",
		g.Server, silenceText(g, err, servers))
}

func foreignReport(who string, e *client.ServerError) string {
	return fmt.Sprintf("dlm: %s answers at %s\nClients go to the address that the server was given as --listen; "+
		"--admin is for browsers and metrics.", who, e.Address)
}

// silenceText says what became of the attempts to connect. The caller prints the text after a colon.
func silenceText(g *cli.Globals, err error, servers serverErrors) string {
	switch {
	case len(servers) == 1 && len(g.Addresses()) == 1:
		return " " + detailOf(servers[0])
	case len(servers) > 0:
		return "\n  " + servers.lines("\n  ")
	case errors.Is(err, context.DeadlineExceeded) && !errors.As(err, new(*client.Error)):
		return " it did not answer in time"
	}
	return " " + Text(err)
}
