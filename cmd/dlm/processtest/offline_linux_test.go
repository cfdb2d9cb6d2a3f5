package processtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func mustRun(t *testing.T, addr, dir, script string) {
	t.Helper()
	if code, out := shell(t, addr, dir, "set -ex -o pipefail\n"+script); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
}

// Whatever root does to a stopped server's files, they all still belong to the service's user.
func TestOfflineCommandsAsRoot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Chown(dir, 4242, 4243); err != nil {
		t.Skip("SKIPPED: only root can give files away")
	}
	addr, stop := startServerOn(t, filepath.Join(dir, "service/data"))
	mustRun(t, addr, dir, `dlm append journal file --data kept`)
	stop()
	mustRun(t, addr, dir, `
		owned() { local others; others=$(find "$@" ! -uid 4242 -o ! -gid 4243); test -z "$others"; }
		rootOwned() { local others; others=$(find "$@" ! -uid 0); test -z "$others"; }
		chown 0:0 .
		chown -R 4242:4243 service
		dlm backup a.backup --data service/data; owned service
		exits 1 dlm backup - --data service/data > /dev/full; owned service
		dlm debug wal service/data; owned service
		rm service/data/LOCK
		exits 1 dlm members recover service/data; owned service
		dlm restore a.backup --data service/new/data --now; owned service
		install -d -o 4242 -g 4243 empty; dlm restore a.backup --data empty --now; owned empty

		# A volume of root's, which the service writes to through its group.
		chown 0 service/data; rm service/data/LOCK
		dlm backup b.backup --data service/data; owned service/data/*

		dlm restore a.backup --data ours --now; rootOwned ours
		install -d -o 4242 -m 1777 public; dlm restore a.backup --data public/data --now; rootOwned public/data

		dlm certs ca --dir ca; dlm certs issue one --dir ca
		chown 4242:4243 ca/one.*; chmod 640 ca/one.key
		dlm certs issue one --dir ca --overwrite; owned ca/one.*; test $(stat -c %a ca/one.key) = 640`)
}

// strace makes system calls fail as they do on SMB shares and FUSE mounts.
func TestFilesOnNetworkShare(t *testing.T) {
	t.Parallel()
	if err := exec.Command("strace", "-o", os.DevNull, "true").Run(); err != nil {
		t.Skip("SKIPPED: strace does not work here:", err)
	}
	addr, _ := startServer(t)
	mustRun(t, addr, t.TempDir(), `
		share() { strace -f -o /dev/null -e inject=linkat,fchmod,fchown:error=EPERM -e inject=fsync:error=EINVAL "$@"; }
		mkdir share; cd share
		share dlm backup a; dlm restore a --check
		exits 1 share dlm backup a
		share dlm backup a --force; dlm restore a --check
		exits 1 strace -f -o /dev/null -e inject=fsync:error=EIO dlm backup b
		test "$(ls -A)" = a
		for i in 1 2; do share -e inject=flock:error=ENOLCK dlm backup . --keep 1; done
		test "$(ls -A | xargs)" = "$(echo a dlm-000002-*)"
		share dlm certs ca --dir ca; share dlm certs issue one --dir ca; share dlm certs issue one --dir ca --overwrite
		test "$(ls -A ca | xargs)" = "ca.crt ca.key one.crt one.key"`)
}

func TestBackupOfAReadOnlyDisk(t *testing.T) {
	t.Parallel()
	if err := exec.Command("unshare", "-rm", "true").Run(); err != nil {
		t.Skip("SKIPPED: mount namespaces do not work here:", err)
	}
	dir := t.TempDir()
	addr, stop := startServerOn(t, filepath.Join(dir, "data"))
	mustRun(t, addr, dir, "dlm append journal file --data kept")
	stop()
	mustRun(t, addr, dir, `
		exits 1 unshare -rm sh -c 'mount --bind -o ro data data && dlm backup b --data data' 2> err
		grep 'back up the copy' err
		cp -a data copy; dlm backup b --data copy`)
}

// A volume takes any number of restores and recoveries, and keeps all its earlier contents.
func TestSetAside(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr, stop := startServerOn(t, filepath.Join(dir, "data"))
	mustRun(t, addr, dir, `
		dlm append journal file --data kept; dlm backup b
		exits 1 dlm members set-aside data; test -d data`)
	stop()
	mustRun(t, addr, dir, `
		dlm members set-aside data/; dlm members set-aside data; dlm restore b --data data --now
		dlm members set-aside data; dlm restore b --data data --now
		dlm backup - --data data.former-1 | grep -a kept > /dev/null

		mkdir data.former data.new; touch data.former/first data.new/interrupted
		exits 1 dlm members recover data 2> err; grep 'needs no recovery' err
		test -e data.former-3/first -a -e data.former-4/interrupted
		test "$(echo data*)" = "data data.former-1 data.former-2 data.former-3 data.former-4"`)
}
