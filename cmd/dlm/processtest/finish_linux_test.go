package processtest

import (
	"fmt"
	"maps"
	"testing"

	"dlm/client"
	"dlm/core"
	"dlm/internal/holdend"
	"dlm/internal/testhook"
)

// startOldServer starts a server that accepts what release 0.4 does.
func startOldServer(t *testing.T) (addr string) {
	dir := t.TempDir()
	testhook.LimitBatchVersion(dir, core.Version4)
	addr, _ = startServerOn(t, dir)
	return addr
}

// wantHistory compares the reason and the exit status of each lock's latest record.
func wantHistory(t *testing.T, addr string, want map[string]string) {
	t.Helper()
	c, err := client.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	got := map[string]string{}
	for h, err := range c.History(t.Context(), client.HistoryFilter{}) {
		if err != nil {
			t.Fatal(err)
		}
		if _, seen := got[h.GetLock()]; seen {
			continue
		}
		got[h.GetLock()] = holdend.Reason(h.GetEnd())
		if h.ExitStatus != nil {
			got[h.GetLock()] += fmt.Sprint(" ", h.GetExitStatus())
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v,\nwant %v", got, want)
	}
}

func TestOutcomeIsRecorded(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `
		dlm lock one two -- sh -c 'exit 3'
		dlm lock kept --at-least 12h -- sh -c 'exit 4'; dlm lock kept --try -- true; echo "skipped $?"
		dlm revoke kept; dlm locks kept 2>&1
		dlm lock revoked sibling --ttl 10m -- sh -c 'dlm revoke revoked; sleep 600'
		dlm lock killed --ttl 10m -- sh -c 'kill -9 $PPID; sleep 600'
		until test -z "$(dlm locks killed -o json | grep token)"; do sleep 0.05; done
		dlm lock slow --ttl 10m --kill-after 5m -- bash -c 'trap "sleep 3; exit 5" TERM; dlm revoke slow; while :; do sleep 0.05; done'
		echo "exit $?"`, "skipped 71\n", "no lock with the prefix kept", "exit 70\n")
	wantHistory(t, addr, map[string]string{
		"one": "session_closed 3", "two": "session_closed 3", "kept": "session_closed 4",
		"revoked": "lock_revoked 143", "sibling": "aborted 143", "killed": "aborted", "slow": "lock_revoked 5",
	})
}

func TestOldClusterRecordsTheExitStatus(t *testing.T) {
	t.Parallel()
	addr := startOldServer(t)
	wantOutput(t, addr, `
		dlm lock one two -- sh -c 'exit 3'
		dlm lock kept --at-least 12h -- sh -c 'exit 4'; dlm sessions; dlm revoke kept --now
		dlm lock revoked --ttl 10m -- sh -c 'dlm revoke revoked; sleep 600'`+"\ntrue", "13h12m")
	wantHistory(t, addr, map[string]string{
		"one": "session_closed 3", "two": "session_closed 3", "kept": "lock_revoked 4", "revoked": "lock_revoked 143",
	})
}

// dlm stays for the rest of --at-least. If it is terminated meanwhile, the locks remain held.
func TestOldClusterKeepsLocksAfterSIGTERM(t *testing.T) {
	t.Parallel()
	wantOutput(t, startOldServer(t), `
		keep() {
			dlm lock "$@" --ttl 10m --at-least 1h -- sh -c 'echo $$ >pid' & dlm=$!
			until test -s pid && ! kill -0 $(cat pid) 2>/dev/null; do sleep 0.1; done
			kill $dlm; wait $dlm; echo "$1 $?"; rm pid
		}
		keep a b; keep c --shared
		dlm lock d --ttl 10m --at-least 1h -- sh -c '>runs; exec sleep 600' & dlm=$!
		until test -e runs; do sleep 0.1; done
		kill $dlm; wait $dlm; echo "d $?"
		echo "limited: $(dlm locks | grep -c 'in 5[0-9]m.*(limit)')"
		dlm lock long --at-least 23h -- echo "longer than a TTL may be"`,
		"keeps a and b locked for another 5", "a 0\n", "keeps c locked", "keeps d locked for another 5", "d 143\n",
		"limited: 4\nlonger")
}
