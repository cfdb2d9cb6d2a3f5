package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/grpcserver/offline"
	"dlm/internal/memberid"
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
	LongestTTL  float64 `json:"longest_ttl_seconds" doc:"the longest TTL among those sessions; 0 if the backup records none"`

	Removed []string `json:"removed,omitempty" doc:"older backups that --keep has removed"`
}

func newBackupView(name string, bytes int64, h offline.BackupHeader) BackupView {
	return BackupView{
		Backup: name, Bytes: bytes, ClusterID: fmt.Sprintf("%x", h.ClusterID),
		MemberID: memberid.Format(h.MemberID), Index: h.Index, Term: h.Term,
		ClusterTime: output.Secs(time.Duration(h.Stamp)), LastToken: h.LastToken, Files: h.Files,
		FileBytes: h.FileBytes, Sessions: h.Sessions, Locks: h.Locks,
		LongestTTL: output.Secs(time.Duration(h.LongestTTL)),
	}
}

func (v BackupView) table(w io.Writer) {
	output.Pairs(w, "backup", human.Printable(v.Backup), "bytes", v.Bytes, "cluster", v.ClusterID, "member", v.MemberID,
		"index", v.Index, "term", v.Term,
		"cluster time", human.Span(time.Duration(v.ClusterTime*float64(time.Second))), "last token", v.LastToken,
		"files", fmt.Sprintf("%d of %d bytes", v.Files, v.FileBytes),
		"not in it", fmt.Sprintf("%s, %s",
			output.Count(int(v.Sessions), "session"), output.Count(int(v.Locks), "lock")))
	if v.LongestTTL > 0 {
		output.Pairs(w, "longest TTL", human.Span(time.Duration(v.LongestTTL*float64(time.Second))))
	}
	for _, name := range v.Removed {
		output.Pairs(w, "removed", human.Printable(name))
	}
}

func NewBackup(g *cli.Globals) *cobra.Command {
	var out output.Format
	var data string
	var force, list bool
	var keep uint64
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up a running server",
		Long: `Writes a backup to FILE, or to standard output if FILE is -. The backup contains the limits,
permissions, pools, counters and stored files as of one log index.

It does not contain sessions or locks. The server keeps serving during the backup.

dlm writes to a temporary file and renames it to FILE after syncing and verifying it. An existing FILE
is replaced only with --force. A backup on standard output may be truncated by a failure, so verify it
with 'dlm restore --check'. Of a backup in a newer format, dlm verifies only the checksums, and warns.

With --keep N, FILE is an existing directory, and dlm names the backup dlm-NUMBER-TIME-CLUSTER.backup.
After verifying it, dlm removes all but the newest N backups of this cluster that it has named. So the
directory needs space for N+1. If it is full and has more than N, dlm verifies the newest N, removes
the older ones, and tries once more. --list prints the backups of all clusters in such a directory,
oldest first, without verifying them. Its JSON is an array.

If the leader changes meanwhile, a backup to FILE starts over, up to five times. A backup on standard
output cannot, so dlm says that the leader has changed and exits with 72.

With --data, dlm backs up the data directory of a stopped server. This runs crash recovery on the
directory, but logs no entry. Its files keep their owner, even if you are root. If the disk
is read-only, back up a writable copy of the directory. The backup of
one member of a cluster may lack the latest writes, and may include some that were never acknowledged.

If a block is corrupt and no member has an intact copy, dlm reports the file and offset, writes no
backup and exits with 74.`,
		Example: `  dlm backup dlm.backup
  dlm backup - | gzip >new.gz && gunzip <new.gz | dlm restore - --check &&
    mv new.gz dlm.backup.gz
  dlm backup . --keep 24 && dlm backup . --list
  dlm backup dlm.backup --data ./data --force`,
		Args: cmdline.OneName("backup", "file"),
		RunE: func(_ *cobra.Command, args []string) error {
			backups := series{dir: args[0], now: time.Now, warn: printWarning}
			switch {
			case list && (keep > 0 || force || data != ""):
				return exit.Usagef("backup: --list takes no backup, so it cannot be combined with --keep, --force or --data")
			case keep > 0 && force:
				return exit.Usagef("backup: --keep never replaces a file, so it cannot be combined with --force")
			case (list || keep > 0) && (args[0] == "-" || args[0] == ""):
				return exit.Usagef("backup: --keep and --list need a directory, but got %q", args[0])
			case list:
				return printSeries(backups, &out)
			}
			ctx, stop := exit.UntilSignal()
			defer stop()
			backups.stopped = ctx.Done()
			remote := &serverBackup{g: g, toFile: args[0] != "-"}
			defer remote.close()
			write := func(w io.Writer) error {
				if data != "" {
					return backupDir(ctx, data, w)
				}
				return remote.takeOnce(ctx, w)
			}
			if args[0] == "-" {
				return write(os.Stdout)
			}
			var v BackupView
			var err error
			if keep > 0 {
				v, err = retryInterrupted(func() (BackupView, error) { return backups.add(keep, write) })
			} else {
				v, err = BackupToFile(args[0], force, write)
			}
			if stored := err == nil || errors.Is(err, errCannotPrune); stored && data == "" {
				remote.confirm(ctx)
			}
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
	cmd.Flags().Var(cmdline.PositiveCount(&keep), "keep", "write into the directory FILE, and keep this `number` of backups")
	cmd.Flags().BoolVar(&list, "list", false, "only list the backups that --keep has written into the directory FILE")
	return cmd
}

func printWarning(err error) { fmt.Fprintln(stdio.Stderr, "dlm: warning:", explain.Text(err)) }

// printSeries lists the backups in a directory, because the container image has no ls.
func printSeries(s series, out *output.Format) error {
	files, err := s.files()
	if err != nil {
		return err
	}
	views := s.describeAll(files)
	if len(views) == 0 {
		s.warn(fmt.Errorf("%s has no backup that --keep has written", human.Printable(s.dir)))
	}
	return out.Print(views, func(w io.Writer) {
		for _, v := range views {
			output.Line(w, human.Printable(v.Backup))
		}
	})
}

func backupDir(ctx context.Context, dir string, w io.Writer) error {
	mayLag, err := offline.BackupStopped(ctx, dir, func(b []byte) error { _, err := w.Write(b); return err })
	if errors.Is(err, offline.ErrNoStore) {
		return exit.Errorf(exit.Absent, "%s is not a server's data directory", human.Printable(dir))
	}
	if mayLag && errors.As(err, new(*offline.StoreDamage)) {
		return exit.Errorf(exit.Damaged, "%w\nBack up another member's directory", err)
	}
	if mayLag && err == nil {
		fmt.Fprintln(stdio.Stderr, "dlm: warning: this is one member of a cluster, so the backup may lack the latest "+
			"writes. Of several members' backups, prefer the highest term, and then the highest index.")
	}
	return err
}
