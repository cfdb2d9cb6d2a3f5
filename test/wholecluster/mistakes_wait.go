//go:build !release0.12

package wholecluster

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"dlm/grpcserver/offline"
	"dlm/wal/vfs"
)

// The last release lacks this API, so the action registers itself.
const actShortWait action = "replace the cluster with a --wait below the running job's TTL"

func init() {
	procedures[actShortWait] = (*world).waitTooBriefly
	mistakes = append(mistakes,
		step{action: actShortWait, variant: besideHolders},
		step{action: actShortWait, variant: recoverBesideHolders})
}

// waitTooBriefly types a short wait. If the command refuses it, the operator waits for the running job,
// and confirms that the sessions with longer TTLs belong to no job.
func (w *world) waitTooBriefly(s step) {
	w.calm() // so that every member knows the job
	w.restoreWith(s, func(backup []byte, survivor *directory) time.Duration {
		typed := offline.Restoration{Wait: runningJobTTL / 10}
		err := tryOffline(s.variant, typed, backup, survivor)
		if errors.Is(err, offline.ErrShortWait) {
			w.trace.printf("operator", "%v", err)
			typed = offline.Restoration{Wait: runningJobTTL, AcceptShortWait: true}
			err = tryOffline(s.variant, typed, backup, survivor)
		}
		check(err)
		return typed.Wait
	})
}

// tryOffline runs the real command, which needs the real file system, and discards its result.
func tryOffline(v variant, o offline.Restoration, backup []byte, survivor *directory) error {
	scratch, err := os.MkdirTemp("", "wholecluster")
	check(err)
	defer os.RemoveAll(scratch)
	dir := filepath.Join(scratch, "data")
	if v == besideHolders {
		_, err = offline.Restore(dir, bytes.NewReader(backup), o)
		return err
	}
	export(survivor.disk.sim.FS(), dataDir, dir)
	_, err = offline.RecoverMember(dir, offline.Recovery{Wait: o.Wait, AcceptShortWait: o.AcceptShortWait, Force: true})
	return err
}

// export copies a simulated directory or file to the real file system.
func export(fs vfs.FS, from, to string) {
	if names, err := fs.List(from); err == nil {
		check(os.Mkdir(to, 0o700))
		for _, name := range names {
			export(fs, path.Join(from, name), filepath.Join(to, name))
		}
		return
	}
	f, err := fs.Open(from)
	check(err)
	size, err := f.Size()
	check(err)
	data, err := io.ReadAll(io.NewSectionReader(f, 0, size))
	check(errors.Join(err, f.Close()))
	check(os.WriteFile(to, data, 0o600))
}
