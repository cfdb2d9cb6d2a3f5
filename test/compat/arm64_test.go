package compat

import (
	"debug/elf"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"dlm/test/kit/rig"
)

var arm64 = flag.Bool("arm64", false, "test the programs in bin/linux-ARCH, under scripts/with-arm64")

// The programs for arm64 work, and share clusters, data directories and backups with those for amd64.
func TestARM64(t *testing.T) {
	if !*arm64 {
		t.Skip("this needs an emulator: make test SUITE=platform")
	}
	amd, arm := static(t, "amd64", elf.EM_X86_64), static(t, "arm64", elf.EM_AARCH64)
	t.Run("commands", func(t *testing.T) { script(t, serve(t, arm), arm, commands) })
	t.Run("round trip", func(t *testing.T) { roundTrip(t, "", amd, arm) })
	t.Run("one server to arm64", func(t *testing.T) { moveServer(t, amd, arm) })
	t.Run("one server to amd64", func(t *testing.T) { moveServer(t, arm, amd) })
}

// static returns the directory in which make has built dlm and server.
func static(t *testing.T, arch string, machine elf.Machine) string {
	dir, err := filepath.Abs("../../bin/linux-" + arch)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"dlm", "server"} {
		program := filepath.Join(dir, name)
		file, err := elf.Open(program)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if file.Machine != machine {
			t.Fatalf("%s is built for %v, want %v", program, file.Machine, machine)
		}
		if out, err := exec.Command(program, "--version").CombinedOutput(); err != nil {
			t.Fatalf("cannot run programs for %s: %v\n%s", arch, err, out)
		}
	}
	return dir
}

// moveServer starts one build on another's crashed directory, and then on its backup. A single
// server has no peer that could repair what it misreads.
func moveServer(t *testing.T, from, to string) {
	c := newChangingCluster(t, 1, from)
	inOwnDir := fmt.Sprintf("cd %q; ", t.TempDir())
	c.run(from, inOwnDir+`dlm pools set gpus --size 4
		dlm acquire journal --ttl 10m --export >hold; . ./hold
		seq 300000 | tee content | dlm append journal journal.log
		dlm backup backup`)
	const intact = `dlm cat journal.log | cmp - content
		dlm pools | grep gpus
		before=$(. ./hold; echo "$DLM_TOKEN")
		[ "$(dlm lock next -- printenv DLM_TOKEN)" -gt "$before" ]`

	c.ok(c.Kill(0))
	c.programs = to
	c.ok(c.Start(0))
	c.run(to, inOwnDir+". ./hold; dlm renew; dlm check")
	c.run(to, inOwnDir+intact)

	data := rig.MemberDir(c.dir, 0)
	c.ok(c.Stop(0))
	c.ok(os.RemoveAll(data))
	c.run(to, inOwnDir+fmt.Sprintf("dlm restore backup --now --data %q", data))
	c.ok(c.Start(0))
	c.run(to, inOwnDir+intact)
}
