package datadir

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/exit"
	"dlm/cmd/dlm/internal/output"
	"dlm/cmd/dlm/internal/stdio"
	"dlm/cmd/internal/human"
	"dlm/grpcserver"
	"dlm/internal/memberid"
	"dlm/internal/wholefile"
)

// BackupView is a backup as printed.
type BackupView struct {
	Backup      string  `json:"backup" doc:"file name, or - for a stream"`
	Bytes       int64   `json:"bytes" doc:"size of the backup"`
	ClusterID   string  `json:"cluster_id" doc:"source cluster, in hexadecimal"`
	MemberID    string  `json:"member_id" doc:"source member, in hexadecimal"`
	Index       uint64  `json:"index" doc:"last log index included"`
	Term        uint64  `json:"term" doc:"Raft term of the last log entry"`
	ClusterTime float64 `json:"cluster_time_seconds" doc:"cluster time at that index"`
	LastToken   uint64  `json:"last_token" doc:"highest token granted up to that index"`
	Files       uint64  `json:"files" doc:"number of stored files"`
	FileBytes   uint64  `json:"file_bytes" doc:"total size of the stored files"`
	Sessions    uint64  `json:"sessions" doc:"sessions that were open (not included)"`
	Locks       uint64  `json:"locks" doc:"locks that were held, awaited or in lock-delay (not included)"`
}

func newBackupView(name string, bytes int64, h grpcserver.BackupHeader) BackupView {
	return BackupView{
		Backup: name, Bytes: bytes, ClusterID: fmt.Sprintf("%x", h.ClusterID),
		MemberID: memberid.Format(h.MemberID), Index: h.Index, Term: h.Term,
		ClusterTime: output.Secs(time.Duration(h.Stamp)), LastToken: h.LastToken, Files: h.Files,
		FileBytes: h.FileBytes, Sessions: h.Sessions, Locks: h.Locks,
	}
}

func (v BackupView) table(w io.Writer) {
	output.Pairs(w, "backup", human.Printable(v.Backup), "bytes", v.Bytes, "cluster", v.ClusterID, "member", v.MemberID,
		"index", v.Index, "term", v.Term,
		"cluster time", human.Span(time.Duration(v.ClusterTime*float64(time.Second))), "last token", v.LastToken,
		"files", fmt.Sprintf("%d of %d bytes", v.Files, v.FileBytes),
		"not in it", fmt.Sprintf("%s, %s",
			output.Count(int(v.Sessions), "session"), output.Count(int(v.Locks), "lock")))
}

func NewBackup(g *cli.Globals) *cobra.Command {
	var out output.Format
	var data string
	var force bool
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up a running server",
		Long: `Writes a backup to FILE, or to standard output if FILE is -. The backup contains the limits,
permissions, pools, counters and stored files as of one log index. It does not contain sessions or locks. The
server keeps serving during the backup.

dlm writes to a temporary file and renames it to FILE after syncing and verifying it. An existing FILE
is replaced only with --force. A backup on standard output may be truncated by a failure, so verify it
with 'dlm restore --check'. Of a backup in a newer format, dlm verifies only the checksums, and warns.

If the leader changes meanwhile, a backup to FILE starts over, up to five times. A backup on standard
output cannot, so dlm says that the leader has changed and exits with 72.

With --data, dlm backs up the data directory of a stopped server. This runs crash recovery on the
directory, but logs no entry. Its files keep their owner, even if you are root. The backup of
one member of a cluster may lack the latest writes, and may include some that were never acknowledged.

If a block is corrupt and no member has an intact copy, dlm reports the file and offset, writes no
backup and exits with 74.`,
		Example: `  dlm backup dlm.backup
  dlm backup - | gzip > dlm.backup.gz
  dlm backup dlm.backup --data ./data --force`,
		Args: cmdline.OneName("backup", "file"),
		RunE: func(_ *cobra.Command, args []string) error {
			ctx, stop := exit.UntilSignal()
			defer stop()
			write := func(w io.Writer) error {
				if data != "" {
					return backupDir(ctx, data, w)
				}
				return backupOnce(ctx, g, w)
			}
			if args[0] == "-" {
				return write(os.Stdout)
			}
			v, err := BackupToFile(args[0], force, write)
			if err != nil {
				if cause := context.Cause(ctx); cause != nil {
					return cause
				}
				return err
			}
			return out.Print(v, v.table)
		},
	}
	out.Add(cmd)
	cmd.Flags().StringVar(&data, "data", "", "back up this data `directory` of a stopped server")
	cmd.Flags().BoolVar(&force, "force", false, "replace FILE if it exists")
	return cmd
}

// streamBackup streams a backup from a server to w. --connect-timeout bounds the wait for the
// first bytes.
func streamBackup(ctx context.Context, g *cli.Globals, w io.Writer) error {
	c, err := g.Dial()
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	return c.Backup(ctx, w, g.Connect)
}

func backupDir(ctx context.Context, dir string, w io.Writer) error {
	mayLag, err := grpcserver.BackupStopped(ctx, dir, func(b []byte) error { _, err := w.Write(b); return err })
	if errors.Is(err, grpcserver.ErrNoStore) {
		return exit.Errorf(exit.Absent, "%s is not a server's data directory", human.Printable(dir))
	}
	if mayLag && errors.As(err, new(*grpcserver.StoreDamage)) {
		return exit.Errorf(exit.Damaged, "%w\nBack up another member's directory", err)
	}
	if mayLag && err == nil {
		fmt.Fprintln(stdio.Stderr, "dlm: warning: this is one member of a cluster, so the backup may lack the latest "+
			"writes. Of several members' backups, prefer the highest term, and then the highest index.")
	}
	return err
}

// backupTo writes a temporary file, and renames it once it is complete, synced and verified.
func backupTo(name string, force bool, write func(io.Writer) error) (v BackupView, err error) {
	exists := fmt.Errorf("%s already exists; choose another name, or use --force to replace it", human.Printable(name))
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return v, fmt.Errorf("%s is a directory; specify a file, such as %s",
			human.Printable(name), human.Printable(filepath.Join(name, "dlm.backup")))
	}
	if _, err := os.Lstat(name); err == nil && !force {
		return v, exists
	}
	if _, err := os.Stat(filepath.Dir(name)); errors.Is(err, fs.ErrNotExist) {
		return v, fmt.Errorf("directory %s does not exist; create it first", human.Printable(filepath.Dir(name)))
	}
	f, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+".*.tmp")
	if err != nil {
		return v, err
	}
	defer func() {
		_ = f.Close()
		if e := os.Remove(f.Name()); e != nil && !errors.Is(e, fs.ErrNotExist) {
			err = errors.Join(err, e)
		}
	}()
	if err := write(f); err != nil {
		return v, err
	}
	if err := wholefile.Finish(f); err != nil {
		return v, err
	}
	if v, err = verifyWritten(f.Name(), name); err != nil {
		return v, fmt.Errorf("the backup written to %s failed verification: %w", filepath.Dir(name), err)
	}
	switch err = wholefile.Publish(f.Name(), name, force); {
	case errors.Is(err, fs.ErrExist) && !force:
		err = exists
	case errors.Is(err, errors.ErrUnsupported):
		err = fmt.Errorf("%w\nThis file system cannot rename files. Use 'dlm backup - > FILE', "+
			"and verify it with 'dlm restore FILE --check'", err)
	}
	return v, err
}

// verifyWritten reopens the temporary file, because some network shares cannot read a file that is
// open for writing.
func verifyWritten(temp, name string) (BackupView, error) {
	f, err := os.Open(temp)
	if err != nil {
		return BackupView{}, err
	}
	defer func() { _ = f.Close() }()
	in := &countingReader{r: f}
	h, err := grpcserver.CheckBackup(bufio.NewReaderSize(in, 1<<20))
	if grpcserver.IsNewerBackup(err) {
		return verifyNewer(f, name)
	}
	return newBackupView(name, in.n, h), err
}

// verifyNewer lets scheduled backups go on when the servers are upgraded before this program.
func verifyNewer(f *os.File, name string) (BackupView, error) {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return BackupView{}, err
	}
	in := &countingReader{r: f}
	h, err := grpcserver.CheckBackupChecksums(bufio.NewReaderSize(in, 1<<20))
	if err == nil {
		fmt.Fprintln(stdio.Stderr, "dlm: warning: the backup has a newer format. Its checksums are right, but this dlm "+
			"can verify no more, and cannot restore it. Upgrade dlm to the servers' version.")
	}
	return newBackupView(name, in.n, h), err
}
