package grpcserver

import (
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// sentBackups has the confirmation keys of the latest backups that were sent whole. One key would not
// do, because the next backup can be sent while a client verifies its own.
type sentBackups struct {
	mu   sync.Mutex
	keys [16]uint64 // newest first; 0 if unused
}

func (b *sentBackups) add(key uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	copy(b.keys[1:], b.keys[:])
	b.keys[0] = key
}

func (b *sentBackups) has(key uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return key != 0 && slices.Contains(b.keys[:], key)
}

// onBackupSent counts a whole backup, unless its client is going to confirm it.
func (s *Server) onBackupSent(confirmationKey uint64) {
	if confirmationKey == 0 {
		s.metrics.RecordBackup()
		return
	}
	s.sentBackups.add(confirmationKey)
}

func (s *Server) confirmBackup(key uint64) error {
	if !s.sentBackups.has(key) {
		return status.Error(codes.NotFound, "the leader has no record of this backup; it may have changed or restarted")
	}
	s.metrics.RecordBackup()
	return nil
}
