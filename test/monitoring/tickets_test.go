package monitoring

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dlm/test/kit/rig"
)

// quickRules returns a file with the shipped rules, in which the tickets of this file take seconds.
// The tests for promtool check the real times.
func quickRules(t *testing.T) string {
	quicken := strings.NewReplacer(
		"for: 15m", "for: 2s", "for: 10m", "for: 2s", "for: 5m", "for: 2s",
		"offset 5m", "offset 10s", "26 * 3600", "1")
	file := filepath.Join(t.TempDir(), "alerts.yml")
	if err := os.WriteFile(file, []byte(quicken.Replace(read(t, shippedRules))), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func firing(alert string) string {
	return fmt.Sprintf(`ALERTS{alertname=%q, alertstate="firing"}`, alert)
}

func TestBlockedPoolRaisesATicket(t *testing.T) {
	needsPrometheus(t)
	w := watchServers(t, 1, quickRules(t))
	w.pausePoolWithAWaiter()
	w.run(0, "pools enable gpus 0")
	w.awaitResult(firing("LockPoolIsBlocked"))
	w.run(0, "pools enable gpus 1")
	w.awaitResult("absent(" + firing("LockPoolIsBlocked") + ")")
}

func TestCirclingLeadershipRaisesATicket(t *testing.T) {
	needsPrometheus(t)
	w := watchServers(t, 3, quickRules(t))
	w.await("the ticket", func() bool {
		for _, address := range w.Addresses {
			w.run(0, "members --wait 2m")
			w.run(0, "members transfer "+address)
		}
		return w.finds(firing("LockLeaderKeepsChanging"))
	})
}

func TestStoppedBackupsRaiseATicket(t *testing.T) {
	needsPrometheus(t)
	w := watchServers(t, 1, quickRules(t))
	w.backUp()
	w.must(w.Stop(0))
	w.must(w.Start(0))
	w.awaitResult("dlm_leading == 1 unless last_over_time(dlm_last_backup_timestamp_seconds[3s])")
	w.awaitResult(firing("LockBackupsHaveStopped")) // although the server has forgotten its backup
}

func (w *watchedCluster) backUp() {
	w.run(0, "backup "+filepath.Join(w.t.TempDir(), "backup"))
	w.awaitResult("dlm_last_backup_timestamp_seconds > 0")
}

// pausePoolWithAWaiter disables both slots of the pool gpus, and returns a process that waits for them.
func (w *watchedCluster) pausePoolWithAWaiter() *rig.Server {
	w.run(0, "pools set gpus --size 2")
	w.run(0, "pools disable gpus 0 1")
	waiter := w.background(w.dlm("acquire gpus --pool --weight 2 --ttl 10m"))
	w.awaitResult("dlm_pool_waiters == 1")
	return waiter
}
