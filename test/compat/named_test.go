package compat

import (
	"os"
	"path/filepath"
	"testing"
)

// lastWithoutNames is release 0.9.
const lastWithoutNames = "b3d4a64"

const phonesFile = `pool: phones
slots:
  - {name: pixel, os: android}
  - {name: iphone, os: ios}
`

// namedSlots uses the feature while a member is old, and then beside old clients.
func namedSlots(parent *testing.T, old, today string) {
	t := &poolTest{T: parent, old: old, today: today, dir: parent.TempDir()}
	t.check(os.WriteFile(filepath.Join(t.dir, "phones.yaml"), []byte(phonesFile), 0o600))
	programs := []string{old, today, today}
	c := t.cluster(programs)
	for leader := range 2 {
		if t.leader(c) != leader {
			t.must("new members transfer " + c.Addresses[leader])
		}
		t.must(`eventually 'new pools set phones --size 2'
			for line in 'pools apply phones.yaml' 'lock phones --select os=ios -- touch ran'; do
				exits 1 new $line 2>&1 | says 'until all servers run 0.10'
			done
			test ! -e ran
			new pools disable phones 0 1; old pools | says paused; new pools enable phones 0 1
			new lock phones --pool -- true`)
	}
	t.check(c.Stop(0))
	programs[0] = today
	t.check(c.Start(0))
	t.must(`eventually 'new pools apply phones.yaml'
		dirty() { new lock phones --select os=android -- printenv DLM_SLOT_DIRTY; }
		dirty | says 1
		dirty | says 0
		old lock phones --pool --weight 2 -- printenv DLM_SLOTS | says '^0,1$'
		dirty | says 1
		if old lock phones --pool -- "$DLM" lock phones --select os=ios -- touch ran; then exit 1; fi
		test ! -e ran
		new backup backup; new restore backup --check
		if old restore backup --data without-names; then exit 1; fi`)
}
