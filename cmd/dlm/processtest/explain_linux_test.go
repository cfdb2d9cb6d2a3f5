package processtest

import "testing"

// Each script leaves a waiting 'dlm lock' in the background, with its messages in the file log.
func TestWaitIsExplained(t *testing.T) {
	t.Parallel()
	const report = `
		printed 'so far' log >said
		dlm locks gpus | sed -n '/BLOCKED-BY/,$s/^/locks: /p' >>said
		dlm pools | sed -n '/BLOCKED-BY/,$s/^/pools: /p' >>said
		dlm pools gpus | sed -n '/BLOCKED-BY/,$s/^/pool: /p' >>said
		sed -E 's/[0-9]{9,}/TOKEN/; s/ +/ /g' said
		exits 1 grep bystander said
		dlm locks gpus -o json | grep blocked_by`
	for name, c := range map[string]struct {
		script string
		says   []string
	}{
		"a draining slot": {`
			hold a --pool --weight 3 --label bystander; hold b --pool --label culprit
			dlm pools disable gpus 0 1 2
			exits 71 dlm lock gpus --pool --try -- true
			dlm lock gpus --pool --label patient -- true 2>log &`, []string{
			"; the pool is full", ": held by culprit", "hold TOKEN: culprit", "pools: gpus patient", "pool: gpus patient",
			`not free: held by "culprit`,
		}},
		"a heavy waiter": {`
			hold a --pool
			dlm lock gpus --pool --weight 4 --label heavy -q -- true & queued
			dlm lock gpus --pool -- true 2>log &`, []string{": behind heavy", "which needs 4 slots; held by", "3 free"}},
		"slots out of service": {`
			hold a --pool --label bystander
			dlm pools disable gpus 0 1 2 3
			dlm lock gpus --pool --weight 4 --label heavy -q -- true & queued
			dlm pools enable gpus 0 1
			dlm lock gpus --pool -- true 2>log &`, []string{
			": behind heavy", "which needs 2 more slots in service; the pool has 1 free; 1 ahead in the queue",
			"slots out of service: it needs 2 more slots in service",
		}},
		"another lock": {`
			hold a --pool --label bystander
			dlm acquire db --ttl 10m --label culprit
			dlm revoke db
			dlm lock gpus --and db --permits 4 -- true 2>log &`, []string{
			`for "db": revoked, held`, `lock "db": the unacknowledged revocation of hold TOKEN`,
		}},
		"a lock-delay": {`
			hold a --pool --label bystander; hold b --pool --lock-delay 10m
			(. ./b; dlm revoke gpus --token $DLM_TOKEN --now)
			dlm lock gpus --pool -- true 2>log &`, []string{"a lock-delay ends in", "a lock-delay, for another"}},
		"a minimum hold time": {`
			dlm lock gpus --at-least 10m -- true
			dlm lock gpus --pool -- true 2>log &`, []string{"and kept for another", "the minimum hold time of hold TOKEN"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			wantOutput(t, addr, withPool+c.script+report, c.says...)
		})
	}
}
