package grpcserver

import (
	"bytes"
	"log/slog"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

func TestPoolIsMeasuredAndAudited(t *testing.T) {
	var log bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, Options{Dir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&log, nil))})
		defer s.stop()
		calls, cc := s.connect()
		defer cc.Close()
		session := must(t, calls, open("a", time.Hour)).GetSession()
		for i, op := range []*dlmv1.ChangePool{
			{Pool: "gpus", Kind: dlmv1.ChangePool_KIND_SET_SIZE, Size: 6},
			{Pool: "gpus", Kind: dlmv1.ChangePool_KIND_DISABLE, Slot: 0},
			{Pool: "gpus", Kind: dlmv1.ChangePool_KIND_DISABLE, Slot: 3, Why: "fan"},
		} {
			must(t, calls, &dlmv1.Request{Session: session, Instance: 1, Sequence: uint64(i + 1), Op: &dlmv1.Request_ChangePool{ChangePool: op}})
		}
		for _, sequence := range []uint64{4, 5} {
			op := &dlmv1.Acquire{Lock: "gpus", Mode: dlmv1.Mode_MODE_SHARED, Pool: true, Weight: 3, Several: true}
			r := &dlmv1.Request{Session: session, Instance: 1, Sequence: sequence, Op: &dlmv1.Request_Acquire{Acquire: op}}
			go func() { _, _ = calls.Call(t.Context(), r) }()
		}
		time.Sleep(time.Second)
		got := gathered(t, s.Server)
		for name, want := range map[string]float64{"slots": 6, "held_slots": 3, "disabled_slots": 2, "waiters": 1} {
			if value := got["dlm_pool_"+name+"{gpus}"]; value != want {
				t.Errorf("%s is %v, want %v", name, value, want)
			}
		}
	})
	if !regexp.MustCompile(`WARN.* audit=pool .*pool=gpus why="slot 3 disabled: fan"`).Match(log.Bytes()) {
		t.Errorf("the change is not audited:\n%s", &log)
	}
}
