package grpcserver

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/grpcserver/internal/listener"
	"dlm/replica"
	"dlm/replica/backup"
)

// backupPatience is how long a client may take to read one part of a backup. The server cannot remove
// the backup's files while the backup runs.
const backupPatience = time.Minute

// backupMessage is how many bytes of a backup travel in one message.
const backupMessage = 512 << 10

// Backup takes a consistent backup at one log index and passes its bytes to write, in order. write
// may block without delaying other requests. The error is a gRPC status or an error from write.
func (s *Server) Backup(ctx context.Context, write func([]byte) error) error {
	return s.sendBackup(ctx, 0, write)
}

// sendBackup takes a backup and passes its bytes to write. If confirmationKey is not 0, the metrics
// record the backup only once the client has confirmed it with that key (backup_confirm.go).
func (s *Server) sendBackup(ctx context.Context, confirmationKey uint64, write func([]byte) error) error {
	id := s.lastConn.Add(1)
	parts := make(chan replica.BackupPart, 4)
	began := time.Now()
	if !s.inbox.put(event{kind: eventBackup, conn: id, parts: parts}) {
		return errStopping
	}
	defer s.inbox.put(event{kind: eventBackupEnd, conn: id})
	var enc backup.Encoder
	var header *backup.Header
	total := 0
	for {
		select {
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		case p, ok := <-parts:
			if !ok {
				return errStopping
			}
			if p.Reason != dlmv1.Reason_REASON_OK {
				s.opts.Logger.Warn("backup failed", "reason", p.Reason.String(), "detail", p.Detail)
				return status.Error(Code(p.Reason), p.Detail)
			}
			if !p.Done && !s.inbox.put(event{kind: eventBackupNext, conn: id}) { // prefetch the next part
				return errStopping
			}
			var bytes []byte
			switch {
			case p.Header != nil:
				header = p.Header
				bytes = enc.Begin(*p.Header, p.State)
			case p.Done:
				bytes = enc.End()
			default:
				bytes = enc.Files(p.Data)
			}
			total += len(bytes)
			if err := write(bytes); err != nil {
				return err
			}
			if p.Done {
				s.onBackupSent(confirmationKey)
				s.opts.Logger.Info("backup completed", "index", header.Index, "files", header.Files, "bytes", total,
					"took", inWords(time.Since(began)))
				return nil
			}
		}
	}
}

// adminService implements the gRPC service Admin.
type adminService struct {
	dlmv1grpc.UnimplementedAdminServer
	*Server
}

// Backup implements the RPC. It aborts the backup if the client reads nothing for backupPatience.
func (s adminService) Backup(r *dlmv1.BackupRequest, stream grpc.ServerStreamingServer[dlmv1.BackupPart]) error {
	if err := s.mayOperate(stream.Context(), "take a backup"); err != nil {
		return err
	}
	if r.GetConfirm() {
		return s.confirmBackup(r.GetConfirmationKey())
	}
	s.audit.Action("backup", "backup started", listener.Caller(stream.Context()))
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	slow := status.Error(codes.DeadlineExceeded, fmt.Sprintf("backup aborted: the client read nothing for %v", backupPatience))
	done := make(chan error, 1)
	patience := time.AfterFunc(backupPatience, func() { cancel(slow) })
	defer patience.Stop()
	s.running.Go(func() {
		done <- s.sendBackup(ctx, r.GetConfirmationKey(), func(b []byte) error {
			for len(b) > 0 {
				part := b[:min(len(b), backupMessage)]
				b = b[len(part):]
				if err := stream.Send(&dlmv1.BackupPart{Data: part, ConfirmationKey: r.GetConfirmationKey()}); err != nil {
					return err
				}
				patience.Reset(backupPatience)
			}
			return nil
		})
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		// Returning ends the stream, which unblocks a pending Send.
		if cause := context.Cause(ctx); cause == slow {
			return slow
		}
		return status.FromContextError(ctx.Err()).Err()
	}
}
