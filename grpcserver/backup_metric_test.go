package grpcserver

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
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

func TestBackupWithAKeyCountsOnceConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, Options{Dir: t.TempDir()})
		defer s.stop()
		c, cc := s.connect()
		defer cc.Close()
		must(t, c, open("a", time.Minute))
		last := func() int64 { return int64(gathered(t, s.Server)["dlm_last_backup_timestamp_seconds"]) }
		confirm := func(key uint64, want codes.Code) {
			t.Helper()
			time.Sleep(5 * time.Second)
			wantTime := last()
			stream, err := dlmv1grpc.NewAdminClient(cc).Backup(t.Context(), &dlmv1.BackupRequest{ConfirmationKey: key, Confirm: true})
			if err != nil {
				t.Fatal(err)
			}
			if _, err = stream.Recv(); err == io.EOF {
				err = nil
			}
			if want == codes.OK {
				wantTime = time.Now().Unix()
			}
			if status.Code(err) != want || last() != wantTime {
				t.Errorf("key %d: got %v and the time %d, want %v and %d", key, err, last(), want, wantTime)
			}
		}
		confirm(0, codes.NotFound)
		for key := uint64(1); key <= 17; key++ {
			stream, err := dlmv1grpc.NewAdminClient(cc).Backup(t.Context(), &dlmv1.BackupRequest{ConfirmationKey: key})
			for err == nil {
				var part *dlmv1.BackupPart
				if part, err = stream.Recv(); err == nil && part.ConfirmationKey != key {
					t.Fatalf("a part has the key %d, want %d", part.ConfirmationKey, key)
				}
			}
			if err != io.EOF || last() != 0 {
				t.Fatalf("an unconfirmed backup ended with %v, and set the time to %d", err, last())
			}
		}
		_ = s.sendBackup(t.Context(), 18, func([]byte) error { return io.ErrClosedPipe })
		confirm(18, codes.NotFound)
		confirm(1, codes.NotFound)
		confirm(17, codes.OK)
		confirm(2, codes.OK)
		confirm(2, codes.OK)
	})
}
