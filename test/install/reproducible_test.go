package install

import (
	"path/filepath"
	"testing"
)

// The second build has another folder, history, time zone and umask, and shares no compiled package.
func TestReproduciblePrograms(t *testing.T) {
	slow(t)
	first, second := sources(t), filepath.Join(t.TempDir(), "another folder")
	sh(t, first, nil, `make build; git clone --quiet --depth 1 "file://$PWD" "$0"`, second)
	sh(t, second, []string{"GOCACHE=" + t.TempDir(), "TZ=Asia/Tokyo"}, `
		umask 077
		make build
		test -s bin/server
		diff -r bin "$0/bin"`, first)
}
