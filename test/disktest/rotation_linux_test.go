package disktest

import (
	"bytes"
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

// Three servers on unequal disks rotate a journal through ten times the smallest one, and restart in
// turn. Every third journal is too large for that disk. A job must keep its lock throughout.
func TestRotationOnUnequalDisks(t *testing.T) {
	if !*flagAll {
		t.Skip("writes gigabytes: needs -all")
	}
	const smallest, mib = 260, 1 << 20
	disks := []string{mountDisk(t, smallest), mountDisk(t, 420), mountDisk(t, 900)}
	cluster, err := rig.NewCluster(serverPath(t), "", len(disks))
	must(t, err)
	cluster.Command = func(member int) *exec.Cmd {
		args := rig.MemberArgs(filepath.Join(disks[member], "data"), cluster.Addresses, member)
		return exec.Command(serverPath(t), append(args, "--disk-reserve", "64MiB")...)
	}
	defer cluster.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Minute)
	defer cancel()
	awaitHealthy := func() {
		t.Helper()
		must(t, cluster.StartAll())
		_, err := cluster.WaitHealthy(ctx)
		must(t, err)
	}
	awaitHealthy()
	c, err := client.Dial(strings.Join(cluster.Addresses, ","))
	must(t, err)
	defer c.Leave()
	job, err := c.Lock(ctx, "job")
	must(t, err)
	journal, err := c.Lock(ctx, "journal")
	must(t, err)

	total, round := 0, 0
	for ; total < 10*smallest; round++ {
		size, piece := []int{40, 40, 180}[round%3], bytes.Repeat([]byte{byte(round)}, mib)
		for range size {
			_, err := journal.Append(ctx, "journal", piece)
			must(t, err)
		}
		total += size
		if size > smallest/2 { // the smallest disk is full
			must(t, cluster.Kill(0))
			must(t, cluster.Start(0))
		}
		data, err := c.ReadFile(ctx, "journal")
		must(t, err)
		if !bytes.Equal(data, bytes.Repeat(piece, size)) {
			t.Fatalf("round %d: the journal has %d bytes that are not the appended ones", round, len(data))
		}
		must(t, journal.Delete(ctx, "journal"))
		awaitHealthy()
		if member := round / 2 % len(disks); round%2 == 0 {
			must(t, cluster.Stop(member))
		} else {
			must(t, cluster.Kill(member))
		}
		awaitHealthy()
		if !job.Held() {
			t.Fatalf("round %d: the job has lost its lock: %v", round, context.Cause(job.Context()))
		}
	}
	t.Logf("%d MiB in %d journals", total, round)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
