package grpcserver

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAWholeBackupIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, Options{Dir: t.TempDir()})
		defer s.stop()
		c, cc := s.connect()
		defer cc.Close()
		must(t, c, open("a", time.Minute))
		require := func(when string, want int64) {
			t.Helper()
			got, ok := gathered(t, s.Server)["dlm_last_backup_timestamp_seconds"]
			if ok != (want != 0) || int64(got) != want {
				t.Errorf("%s: got %v (exported: %v), want %d", when, got, ok, want)
			}
		}
		require("at first", 0)

		parts := 0
		if err := s.Backup(t.Context(), func([]byte) error { parts++; return nil }); err != nil {
			t.Fatal(err)
		}
		sent := time.Now().Unix()
		require("after a backup", sent)

		time.Sleep(5 * time.Second)
		err := s.Backup(t.Context(), func([]byte) error {
			if parts--; parts == 0 {
				return io.ErrClosedPipe
			}
			return nil
		})
		if !errors.Is(err, io.ErrClosedPipe) {
			t.Fatalf("got %v, want the writer's error", err)
		}
		require("after a backup without its last part", sent)
	})
}
