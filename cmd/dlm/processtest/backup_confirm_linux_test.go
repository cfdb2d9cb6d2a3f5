package processtest

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/test/kit/ports"
)

// backupMock sends a given backup, and records the keys that it gets.
type backupMock struct {
	dlmv1grpc.UnimplementedAdminServer
	backup               []byte
	answer               codes.Code
	requested, confirmed atomic.Uint64
}

func (m *backupMock) Backup(r *dlmv1.BackupRequest, stream grpc.ServerStreamingServer[dlmv1.BackupPart]) error {
	key := r.GetConfirmationKey()
	if r.GetConfirm() {
		if isRetry := m.confirmed.Swap(key) != 0; isRetry {
			return nil
		}
		return status.Error(m.answer, "as planned")
	}
	m.requested.Store(key)
	return stream.Send(&dlmv1.BackupPart{Data: m.backup, ConfirmationKey: key})
}

func (m *backupMock) serve(t *testing.T) (addr string) {
	ln, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	dlmv1grpc.RegisterAdminServer(server, m)
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(server.Stop)
	return ln.Addr().String()
}

func TestOnlyAStoredBackupIsConfirmed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr, _ := startServerOn(t, filepath.Join(dir, "data"))
	if code, out := shell(t, addr, dir, "dlm backup whole > /dev/null"); code != 0 || out != "" {
		t.Fatalf("exit code %d: %s", code, out)
	}
	whole, err := os.ReadFile(filepath.Join(dir, "whole"))
	if err != nil {
		t.Fatal(err)
	}
	type outcome struct{ succeeds, hasKey, confirms, warns bool }
	stored := outcome{succeeds: true, hasKey: true, confirms: true}
	for name, c := range map[string]struct {
		args         string
		missingBytes int
		answer       codes.Code
		want         outcome
	}{
		"file":           {args: "file", want: stored},
		"series":         {args: ". --keep 1", want: stored},
		"another leader": {args: "file", answer: codes.NotFound, want: outcome{true, true, true, true}},
		"overload":       {args: "file", answer: codes.ResourceExhausted, want: stored},
		"stream":         {args: "-", want: outcome{succeeds: true}},
		"corrupt file":   {args: "file", missingBytes: 1, want: outcome{hasKey: true}},
		"corrupt series": {args: ". --keep 1", missingBytes: 1, want: outcome{hasKey: true}},
	} {
		mock := &backupMock{backup: whole[:len(whole)-c.missingBytes], answer: c.answer}
		code, out := shell(t, mock.serve(t), t.TempDir(), "dlm backup --connect-timeout 1m > /dev/null "+c.args)
		key, confirmed := mock.requested.Load(), mock.confirmed.Load()
		got := outcome{code == 0, key != 0, confirmed != 0, strings.Contains(out, "warning")}
		if got != c.want || got.confirms && confirmed != key {
			t.Errorf("%s: got %+v and the keys %x and %x, want %+v\n%s", name, got, key, confirmed, c.want, out)
		}
	}
}

func TestBackupIsConfirmedWithATokenFromAPipe(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr, _ := startServerOn(t, filepath.Join(dir, "data"))
	code, out := shell(t, addr, dir, `set -e
		dlm rights token admin --file token
		echo admin operate | dlm rights set - --keep-tokens --yes
		dlm backup file --token-file <(cat token) 2> err
		cat err
		test ! -s err`)
	if code != 0 {
		t.Errorf("exit code %d: %s", code, out)
	}
}
