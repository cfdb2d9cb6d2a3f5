package recovery

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"dlm/replica/backup"
)

func TestBackupOfANewerFormatIsKeptIfIntact(t *testing.T) {
	state := []byte("dlmcore\xf0 and a body of the future")
	state = binary.LittleEndian.AppendUint32(state, crc32.Checksum(state, crc32.MakeTable(crc32.Castagnoli)))
	var e backup.Encoder
	whole := slices.Clone(e.Begin(backup.Header{Index: 9, StateBytes: uint64(len(state))}, state))
	whole = append(whole, e.Files([]byte("contents"))...)
	flipAt := len(whole) - 1
	whole = append(whole, e.End()...)
	flipped := slices.Clone(whole)
	flipped[flipAt] ^= 1

	for name, content := range map[string][]byte{
		"intact": whole, "flipped": flipped, "truncated": whole[:flipAt+1], "extended": append(slices.Clone(whole), 0),
	} {
		dir := t.TempDir()
		v, err := backupTo(filepath.Join(dir, "b"), false, func(w io.Writer) error {
			_, err := w.Write(content)
			return err
		})
		left, _ := os.ReadDir(dir)
		if intact := name == "intact"; (err == nil) != intact || (len(left) == 1) != intact {
			t.Errorf("%s: got %v and the files %v", name, err, left)
		}
		if err == nil && (v.Index != 9 || v.Bytes != int64(len(whole))) {
			t.Errorf("%s is described as %+v", name, v)
		}
	}
}
