package grpcserver

import (
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A client may put a random number, the confirmation key, into its request for a backup. It then
// verifies what it has received, and sends the key again to confirm the backup. Only then do the metrics
// record a successful backup.

// sentBackups holds the confirmation keys of the latest backups that were sent completely. It keeps
// several, because the server may send another backup while a client is still verifying its own.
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

// onBackupSent records a completely sent backup in the metrics. If the client is going to confirm the
// backup, it only remembers the key.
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
