package processtest

import (
	"math"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/grpcserver"
	"dlm/test/kit/testsize"
	"dlm/wal/osfs"
	"dlm/wal/vfs"
)

// While a full disk blocks an append, dlm shows the cause. At its timeout it reports the server's
// rejection and releases the lock.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	addr, _ := startServerOn(t, t.TempDir(), func(o *grpcserver.Options) { o.ReserveBytes = math.MaxInt64 / 4 })
	dir := t.TempDir()
	waitFor(t, "the server to look at its disk", func() bool {
		_, out := shell(t, addr, dir, "dlm members")
		return strings.Contains(out, "no appends")
	})
	const says = "the disk is nearly full: "
	for _, c := range []struct{ script, says string }{
		{"dlm append a f --data x --try", says},
		{"dlm append a f --data x --wait 1500ms", says},
		{"dlm append a f --data x --connect-timeout 1500ms", says},
		{"dlm lock a -- dlm append a f --data x --wait 1s", "the disk of " + addr + " is nearly full"},
		{"dlm lock a -- dlm append a f --data x --connect-timeout 1500ms", "the disk of " + addr + " is nearly full"},
		{`eval "$(dlm acquire b --ttl 30s --export)"; dlm append b f --data x --wait 1s; code=$?; dlm release || exit; exit $code`, says},
	} {
		code, out := shellAnswered(t, addr, dir, c.script)
		if code != exitLimit || !strings.Contains(out, c.says) || strings.Contains(out, "no answer") {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", c.script, code, exitLimit, c.says, out)
		}
	}
	expectNotice(t, addr, dir, "dlm append a f --data x --wait 1m", "s: the disk of "+addr+" is nearly full")
	if code, out := shell(t, addr, dir, "dlm lock a --try -- dlm files"); code != 0 || strings.Contains(out, " a ") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// expectNotice runs a command until it says what it waits for, however long that takes, and then stops it.
func expectNotice(t *testing.T, addr, dir, command, says string) {
	t.Helper()
	// dlm writes only one notice to a log, which lacks the cause if the server answers late.
	waitFor(t, command+" to say: "+says, func() bool {
		_, out := shell(t, addr, dir, ": >notice; "+command+` 2>>notice &
			until grep -q waiting notice || ! kill -0 $!; do sleep 0.05; done; kill $!; wait; cat notice`)
		t.Log(out)
		return strings.Contains(out, "dlm: waiting ") && strings.Contains(out, says)
	})
}

// fullFS fails to create files while full is set.
type fullFS struct {
	vfs.FS
	full atomic.Bool
}

func (f *fullFS) Create(name string) (vfs.File, error) {
	if f.full.Load() {
		return nil, vfs.ErrNoSpace
	}
	return f.FS.Create(name)
}

// A server whose log is running out of space also rejects sessions and acquires.
func TestFullLog(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	disk := &fullFS{FS: osfs.New()}
	addr, _ := startServerOn(t, t.TempDir(), func(o *grpcserver.Options) { o.FS = disk })
	dir := t.TempDir()
	code, out := shell(t, addr, dir, "dlm acquire held --ttl 1h --export >held")
	if code != 0 {
		t.Fatal(out)
	}
	c, err := client.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Leave()
	s, err := c.OpenSession(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	disk.full.Store(true)
	for level := uint64(0); level < acquiring.DiskRejectsSessions; {
		l, err := s.TryLock(t.Context(), "fill")
		if err == nil {
			err = l.Unlock(t.Context())
		}
		all, e := memberview.List(t.Context(), c)
		if err != nil || e != nil {
			t.Fatal(err, e)
		}
		level = memberview.LeaderOf(all).DiskLevel
	}
	// dlm quotes the server's refusal, unless it has seen the disk's state before the first refusal.
	namesCause := regexp.MustCompile(`the disk is full: the log's remaining space is reserved|the disk of \S+ is nearly full`)
	for _, script := range []string{
		"dlm lock a --try -- true",
		"dlm lock a --wait 1500ms -- true",
		"dlm acquire a --ttl 30s --connect-timeout 1500ms",
		". ./held; dlm acquire b --session $DLM_SESSION --wait 1s",
	} {
		if code, out := shellAnswered(t, addr, dir, script); code != exitLimit || !namesCause.MatchString(out) || strings.Contains(out, "no answer") {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", script, code, exitLimit, namesCause, out)
		}
	}
	expectNotice(t, addr, dir, "dlm lock a --wait 1m -- true", "s: the disk of ")
	expectNotice(t, addr, dir, ". ./held; dlm acquire b --session $DLM_SESSION --wait 1m", `for "b": the disk of `)
	disk.full.Store(false)
	if code, out := shell(t, addr, dir, ". ./held; dlm release && dlm lock a -- true"); code != 0 {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// --wait and --connect-timeout apply even if none of the servers exists. TestMain sets a default
// --connect-timeout of one minute.
func TestTimeoutsWithoutServer(t *testing.T) {
	t.Parallel()
	// Load can only lengthen a run, so one short run shows that the backup has one timeout for all
	// three servers.
	for try := 1; ; try++ {
		took := timeOutWithoutServer(t)
		if took < 25*time.Second {
			return
		}
		if try == 5 {
			t.Fatalf("they ended after %v", took)
		}
	}
}

func timeOutWithoutServer(t *testing.T) (took time.Duration) {
	began := time.Now()
	var all []*process
	for _, args := range []string{
		"lock a --wait 1s -- true", "lock a --wait 1s --connect-timeout 0 -- true", "acquire a --ttl 1m --wait 1s", "acquire a --session 5 --wait 1s",
		"change a --session 5 --exclusive --wait 1s", "append a f --data x --wait 1s", "rm f --wait 1s",
		"members found --connect-timeout 1s", "backup b --connect-timeout 9s --server 127.0.0.1:1,127.0.0.1:2,127.0.0.1:3",
	} {
		all = append(all, start(t, "127.0.0.1:1", strings.Fields(args)...))
	}
	for _, p := range all {
		p.end(exitUnreachable, "no answer from 127.0.0.1:1")
	}
	return time.Since(began)
}
