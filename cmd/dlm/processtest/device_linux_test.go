package processtest

import (
	"path/filepath"
	"testing"

	"dlm/grpcserver"
)

func TestSlotFlag(t *testing.T) {
	runLabCases(t, map[string]labCase{
		"takes that device, and waits for it": {`
			hold a --slot moto; exits 71 dlm lock phones --slot moto --try -- true
			dlm lock phones --slot moto -- printenv DLM_SLOT_NAME & queued 1; free a; wait $!
			dlm lock phones --slot pixel -- dlm lock phones --slot ipad --separate -- printenv DLM_SLOT_NAME
			exits 2 dlm lock phones --slot pixel --select os=ios -- true`, []string{"moto\n", "ipad\n"}},
		"refuses slips": {`
			for flags in --slot= '--slot 1' '--slot pixel,moto' '--slot pixel --slot moto' '--slot pixel --weight 2' \
				'--slot pixel --exclusive' '--slot pixle' --even-disabled '--select name=pixel --even-disabled' pixel; do
				exits 2 dlm lock phones $flags -- true
			done`, []string{"is a number", "only one slot", `matches "name=pixle"`, "requires --slot", " lock phones --slot pixel -- true\n"}},
		"takes a disabled device only on request": {`
			dlm pools disable phones pixel --why battery
			dlm lock phones --slot pixel -q -- echo repaired & queued 1
			dlm lock phones --slot pixel --even-disabled -- dlm lock phones --select os=android -- printenv DLM_SLOT_NAME
			hold a --slot pixel --even-disabled
			(. ./a; exits 2 dlm lock phones --slot pixel --even-disabled -- true); free a
			disabled pixel; queued 1; dlm pools enable phones pixel; wait $!`, []string{"pixel\n", "repaired\n", "its own script"}},
	})
}

func TestRevokeSlot(t *testing.T) {
	runLabCases(t, map[string]labCase{
		"spares the other holders": {`
			hold a --slot pixel; hold b --slot moto; hold c --slot ipad; exits 2 dlm revoke phones
			dlm revoke phones --slot moto; dlm revoke phones --slot 3
			(. ./a; dlm check); (. ./b; exits 70 dlm check); (. ./c; exits 70 dlm check)`, []string{"add:  --slot NAME"}},
		"needs the slot's token for --now": {`
			hold a --slot pixel; hold b --slot moto
			exits 2 dlm revoke phones --slot moto --now
			(. ./a; exits 73 dlm revoke phones --slot moto --now --token $DLM_TOKEN; dlm check)
			(. ./b; dlm check; dlm revoke phones --slot moto --now --token $DLM_TOKEN)
			dlm lock phones --slot moto --try -- true`, []string{"--now needs --token", `does not have slot "moto"`}},
		"without a hold of the slot": {`
			hold a --slot pixel
			exits 73 dlm revoke phones --slot moto; exits 73 dlm revoke phones --slot motto; exits 73 dlm revoke other --slot moto
			exits 2 dlm revoke phones --slot ''; exits 2 dlm revoke phones --slot pixel --all; free a
			hold a --exclusive; exits 2 dlm revoke phones --slot moto; (. ./a; dlm check)`, []string{
			`nobody holds slot "moto"`, `has no slot "motto"`, "as a whole",
		}},
	})
}

func TestConcurrentMergesLoseNothing(t *testing.T) {
	runLabCases(t, map[string]labCase{
		"of one slot and of several": {`
			merge() { echo "{pool: phones, slots: [$1]}" | dlm pools apply - --merge "${@:2}"; }
			hold a --slot pixel
			for i in 1 2 3; do merge "{name: moto, key$i: $i}, {name: new$i}" >/dev/null & pids+=($!); done
			for pid in ${pids[@]}; do wait $pid; done
			merge '{name: moto, host: ""}'; exits 71 merge '{name: pixel, version: 15}'; exits 2 merge '{name: moto}' --prune
			exits 2 dlm pools apply file
			test $(dlm pools phones --inventory | grep -c name:) = 7; dlm pools phones --inventory`, []string{
			`{name: moto, number: 1, key1: "1", key2: "2", key3: "3", os: android, version: "9"}`, "--merge changes only",
		}},
	})
}

func TestEnableWarnsOfAnUnknownReason(t *testing.T) {
	runLabCases(t, map[string]labCase{
		"which may be a typo": {`
			dlm pools disable phones moto --why hub; dlm pools enable phones --why hup; disabled moto
			dlm pools enable phones --why hub 2>out; test ! -s out`, []string{`none of these slots has the reason "hup"`}},
	})
}

func TestOlderClusterRefusesRepairsAndMerges(t *testing.T) {
	t.Parallel()
	addr, _ := startServerOn(t, t.TempDir(), func(o *grpcserver.Options) { o.CompatibleWith = "0.12" })
	wantOutput(t, addr, withLab+`
		exits 1 dlm lock phones --slot pixel --even-disabled -- true 2>out; grep 'needs log format 12' out
		exits 1 dlm pools apply file --merge 2>out; grep 'needs log format 12' out
		dlm lock phones --slot pixel -- dlm mark --disable; disabled pixel
		hold a --slot moto; dlm revoke phones --slot moto`,
		"all servers must run 0.13 or later", "are not disabled yet", "disabled slot pixel")
}

// The rules are those of the guide to pools.
func TestLabUnderPermissions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const certificates = `set -e; dlm certs ca; dlm certs issue server --host a.example; dlm certs issue ops; dlm certs issue alice`
	if code, out := shell(t, "", dir, certificates); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	addr, _ := startSecuredServerOn(t, t.TempDir(), filepath.Join(dir, "certs"), "ops")
	wantOutput(t, addr, `export C=`+dir+`/certs; export DLM_CA=$C/ca.crt DLM_CERT=$C/ops.crt DLM_KEY=$C/ops.key
		`+withLab+`
		dlm rights add alice share,revoke phones
		dlm lock phones --slot moto --even-disabled -- true
		export DLM_CERT=$C/alice.crt DLM_KEY=$C/alice.key
		exits 76 dlm lock phones --slot moto --even-disabled -- true
		dlm lock phones --slot pixel --ttl 10m -- sh -c 'echo $DLM_SESSION >new; mv new session; exec sleep 600' &
		until test -e session; do kill -0 $!; sleep 0.05; done
		exits 2 dlm release phones --session $(cat session) 2>refusal
		eval "$(sed -n 's/.*run: //p' refusal)"; exits 70 wait $!`, "lacks the pools permission", "revoked phones")
}
