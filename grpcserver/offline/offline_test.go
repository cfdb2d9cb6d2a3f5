package offline

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// The tests that need a real data directory are in grpcserver, which can create one.

func TestRefusalsLeaveTheDirectoryEmpty(t *testing.T) {
	notABackup := strings.Repeat("text", BackupHeaderSize)
	for name, c := range map[string]struct {
		call func(dir string) error
		want func(error) bool
	}{
		"backup of an empty directory": {
			func(dir string) error {
				_, err := BackupStopped(t.Context(), dir, func([]byte) error { return nil })
				return err
			},
			func(err error) bool { return errors.Is(err, ErrNoStore) },
		},
		"recovery of an empty directory": {
			func(dir string) error {
				_, err := RecoverMember(dir, Recovery{})
				return err
			},
			func(err error) bool { return errors.Is(err, ErrNoStore) },
		},
		"restore with too high a floor": {
			func(dir string) error {
				_, err := Restore(dir, strings.NewReader(notABackup), Restoration{TokenFloor: MaxTokenFloor + 1})
				return err
			},
			func(err error) bool { return errors.Is(err, ErrOptions) },
		},
		"restore of another file": {
			func(dir string) error {
				_, err := Restore(dir, strings.NewReader(notABackup), Restoration{})
				return err
			},
			func(err error) bool { return err != nil && strings.Contains(err.Error(), "not a dlm backup") },
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := c.call(dir); !c.want(err) {
				t.Errorf("unexpected result: %v", err)
			}
			if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
				t.Errorf("the directory holds %v: %v", left, err)
			}
		})
	}
}
