package processtest

import (
	"net"
	"strings"
	"testing"

	"dlm/grpcserver"
	"dlm/grpcserver/readiness"
	"dlm/internal/acl"
)

// asCertificate defines `as NAME ARG...` for the certificates in dir.
func asCertificate(dir string) string {
	return "set -e; cd " + dir + `; as() { dlm --ca ca.crt --cert $1.crt --key $1.key "${@:2}"; }; `
}

// startOlderThanItsTLS starts a server with TLS on a cluster that began without, and so has no rules.
func startOlderThanItsTLS(t *testing.T) (addr, data, certs string, stop func()) {
	t.Helper()
	data, certs = t.TempDir(), t.TempDir()
	wantOutput(t, "", `for args in ca 'issue server --host 127.0.0.1' 'issue admin' 'issue cron'; do
		dlm certs $args --dir `+certs+` || exit; done`, "cron")
	_, stop = startServerOn(t, data)
	stop()
	addr, stop = startServerOn(t, data, func(o *grpcserver.Options) { o.TLS = serverTLS(certs) })
	return addr, data, certs, stop
}

func TestRightsAdd(t *testing.T) {
	t.Parallel()
	addr, _, certs, _ := startOlderThanItsTLS(t)
	wantOutput(t, addr, asCertificate(certs)+`
		as admin rights token ci --file ci.token
		exits 2 as admin rights add cron acquire 'cron/*'
		as admin rights add cron acquire 'cron/*' --yes
		as admin rights add cron acquire 'cron/*'
		as admin rights token late --file late.token
		as admin rights add 'Ann Lee' read 'a "b"' c
		as admin rights test 'Ann Lee' read 'a "b"'
		exits 2 as admin rights add cron acquire
		exits 2 as admin rights add cron acquier a
		exits 2 as admin rights add cron quota locks=1
		exits 2 as admin rights add ci,bob read a
		exits 2 as admin rights add @nobody read a
		exits 2 as admin rights add $(cat ci.token) read a 2>refusal
		exits 1 grep -f ci.token refusal`,
		"could then take no lock: ci.\nNothing was changed", "+ cron acquire cron/*\n+ admin operate\n+ admin acquire,append *\n", "nothing to do",
		"until late has a rule: dlm rights add late acquire,append NAME", "allowed by line")

	wantOutput(t, addr, asCertificate(certs)+`
		for i in $(seq 12); do as admin rights add team$i acquire team$i --connect-timeout 1m >/dev/null & pids+=" $!"; done
		for pid in $pids; do wait $pid; done
		echo teams: $(as admin rights | grep -c ^team)`, "teams: 12")
}

// A cluster that an earlier release has created keeps its rule for everybody.
func TestRuleForEverybody(t *testing.T) {
	t.Parallel()
	addr, _, certs, _ := startOlderThanItsTLS(t)
	wantOutput(t, addr, asCertificate(certs)+`
		printf '%s\n' 'admin operate' '`+acl.Everybody+`' | as admin rights set - --yes
		as admin status
		as cron status >status
		exits 1 grep -F 'The rule' status
		exits 2 as admin rights add cron acquire a
		as admin rights add cron acquire a --yes
		as admin rights | grep -v '^\* ' | as admin rights set -
		as admin status >status
		exits 1 grep -F 'The rule' status`,
		"The rule '"+acl.Everybody+"' lets every certificate", "restricts nobody", "without the * line, every client")
}

func TestServerWithoutTLSIsNotReadyWhileItDeniesEverybody(t *testing.T) {
	t.Parallel()
	addr, data, certs, stop := startOlderThanItsTLS(t)
	withoutTLS := func() string {
		addr, stop := startServerOn(t, data)
		defer stop()
		shell(t, addr, t.TempDir(), "dlm status") // its answer shows that the log has been applied
		return askReadiness(t, addr)
	}
	wantOutput(t, addr, asCertificate(certs)+"as admin rights add cron acquire a --yes", "+ cron")
	stop()
	if got := withoutTLS(); !strings.Contains(got, "deny every client") || !strings.Contains(got, "Start it with TLS again") {
		t.Errorf("without a token: %q", got)
	}

	addr, stop = startServerOn(t, data, func(o *grpcserver.Options) { o.TLS = serverTLS(certs) })
	wantOutput(t, addr, asCertificate(certs)+"as admin rights token root --file root.token; as admin rights add root operate", "+ root")
	stop()
	if got := withoutTLS(); got != "" {
		t.Errorf("with a token that may operate: %q", got)
	}
}

// askReadiness returns why a server is not ready, or "".
func askReadiness(t *testing.T, addr string) string {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ready, why, err := readiness.Ask(t.Context(), conn)
	if err != nil {
		t.Fatal(err)
	}
	if ready {
		return ""
	}
	return why
}
