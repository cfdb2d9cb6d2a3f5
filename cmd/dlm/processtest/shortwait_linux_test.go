package processtest

import "testing"

func TestRestoreRefusesAWaitBelowATTLOfItsBackup(t *testing.T) {
	t.Parallel()
	addr, _ := startServerOn(t, t.TempDir())
	wantOutput(t, addr, `set -e
		dlm acquire short --ttl 30s
		session=$(dlm acquire nightly --ttl 10m --export | sed -n 's/.*DLM_SESSION=[^0-9]*\([0-9]*\).*/\1/p')
		dlm backup b
		dlm restore b --check
		exits 2 dlm restore b --data new --wait 1m 2>refusal
		grep "session $session, TTL 10m" refusal
		exits 2 dlm restore - --data new --wait 1m <b
		exits 1 test -e new
		dlm restore b --data new --wait 10m
		dlm restore b --data confirmed --wait 1m --yes
		dlm restore b --data at-once --now`,
		"longest TTL", "Use --wait 10m0s, or stop such jobs and add --yes", "1m00s after the start")

	restored := t.TempDir()
	wantOutput(t, addr, "set -e; dlm backup b; dlm restore b --wait 1h --data "+restored, "restored to")
	addr, _ = startServerOn(t, restored)
	wantOutput(t, addr, "set -e; dlm backup b; exits 2 dlm restore b --data again --wait 1m", "still waiting for older leases")
}
