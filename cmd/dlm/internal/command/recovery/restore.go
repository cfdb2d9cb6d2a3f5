package recovery

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/grpcserver/offline"
)

// RestoredView is the result of a restore as printed.
type RestoredView struct {
	Dir          string      `json:"dir" doc:"the new data directory"`
	Checked      bool        `json:"checked" doc:"true with --check"`
	NewClusterID string      `json:"new_cluster_id,omitempty" doc:"ID of the new cluster, in hexadecimal"`
	FirstToken   uint64      `json:"first_token,omitempty" doc:"lowest token that the new cluster will grant"`
	QuietSecs    float64     `json:"quiet_seconds,omitempty" doc:"how long after its start it will grant nothing"`
	From         *BackupView `json:"from" doc:"summary of the backup"`

	quiet time.Duration
}

func NewRestore() *cobra.Command {
	var out output.Format
	var data string
	var check, now bool
	var o offline.Restoration
	cmd := &cobra.Command{
		Use:   "restore BACKUP",
		Short: "Create a data directory from a backup",
		Long: `Creates a data directory from BACKUP, a file written by 'dlm backup', or from standard input if
BACKUP is -. The directory must be empty or not exist.

Start the server on it as usual. If you are root, the files belong to the owner of the directory, or of
its parent if it does not exist.

A restore brings back the stored files, their lock bindings, the pools, limits and permissions. Sessions,
locks and all changes after the backup are lost. The cluster gets a new ID, which tells clients that
their locks are gone. Access tokens that were revoked after the backup are valid again, so revoke them
again. Slots that were disabled after it are in service again, and all named slots are dirty.

First stop the old servers permanently. Their clients may still work under a lock until its lease expires,
so give --wait the longest TTL in use: the restored server grants no locks for that long after its start.
A wait below the longest TTL at the time of the backup needs --yes. Later sessions may have had longer ones.
Use --now instead if all clients are stopped, or if every protected resource checks fencing tokens.

Tokens are never reused. They continue above the backup's last token and above the wall clock in
milliseconds times 2048. If this machine's clock may be wrong, set --token-floor above every token that
was ever granted.

--check only verifies the backup and prints a summary. The exit code is 74 if the backup is corrupt.`,
		Example: `  dlm restore dlm.backup --check
  dlm restore dlm.backup --data ./restored --wait 1m
  gunzip < dlm.backup.gz | dlm restore - --data ./restored --now`,
		Args: cmdline.OneName("restore", "backup"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if check == (data != "") {
				return exit.Usagef("restore: specify exactly one of --data and --check")
			}
			if check && o.TokenFloor != 0 {
				return exit.Usagef("restore: --token-floor cannot be combined with --check")
			}
			if err := checkRestoreWait(check, now, o.Wait); err != nil {
				return err
			}
			if o.TokenFloor > offline.MaxTokenFloor {
				return exit.Usagef("restore: --token-floor must be at most %d, so that tokens are exact in a float64",
					uint64(offline.MaxTokenFloor))
			}
			v, err := restore(args[0], data, o)
			if err != nil {
				return restoreError(err)
			}
			if !check && out.String() == "json" {
				fmt.Fprintln(cmd.ErrOrStderr(), "dlm:", revivedTokens)
			}
			return out.Print(v, v.table)
		},
	}
	out.Add(cmd)
	cmd.Flags().StringVar(&data, "data", "", "`directory` to create, which must be empty or not exist")
	cmd.Flags().Var(cmdline.PositiveDuration(&o.Wait), "wait", "grant no locks for this long after the start; give the longest TTL in use")
	cmd.Flags().BoolVar(&o.AcceptShortWait, "yes", false, shortWaitUsage)
	cmd.Flags().BoolVar(&now, "now", false, nowUsage)
	cmd.Flags().Uint64Var(&o.TokenFloor, "token-floor", 0, "grant no `token` below this one")
	cmd.Flags().BoolVar(&check, "check", false, "only verify the backup and print a summary")
	return cmd
}

const nowUsage = "grant locks immediately, which is unsafe unless all clients are stopped or their resources check fencing tokens"

// checkRestoreWait requires --wait or --now. There is no safe default: a backup does not know the TTLs
// of sessions that were opened after it, which may be as long as a day.
func checkRestoreWait(check, now bool, wait time.Duration) error {
	switch {
	case check && (now || wait > 0):
		return exit.Usagef("restore: --wait and --now cannot be combined with --check")
	case now && wait > 0:
		return exit.Usagef("restore: --wait cannot be combined with --now")
	case !check && !now && wait == 0:
		return exit.Usagef("restore: specify --wait or --now. The backup has no locks, and a job may still work under one until its lease expires.\n" +
			"  --wait DURATION  grants no locks for that long after the server starts; give the longest TTL in use, such as 1m\n" +
			"  --now            grants at once; safe only if all clients are stopped, or every resource checks fencing tokens")
	}
	return nil
}

// whenGrants says when a new cluster begins to grant locks.
func whenGrants(quiet time.Duration) string {
	if quiet == 0 {
		return "from the start on"
	}
	return human.Span(quiet) + " after the start"
}

const revivedTokens = "warning: any access token that was revoked after the backup is valid again; " +
	"check 'dlm rights', and repeat 'dlm rights withdraw'"

func (v RestoredView) table(w io.Writer) {
	v.From.table(w)
	if v.Checked {
		output.Line(w)
		output.Line(w, "the backup is intact")
		return
	}
	output.Line(w)
	output.Pairs(w, "restored to", human.Printable(v.Dir), "new cluster", v.NewClusterID, "first token", v.FirstToken,
		"grants locks", whenGrants(v.quiet))
	output.Line(w)
	output.Line(w, revivedTokens)
}

// restore creates dir from a backup, or only verifies the backup if dir is "". It reads a file twice,
// to find corruption before it creates anything. A stream can be read only once.
func restore(name, dir string, o offline.Restoration) (v RestoredView, err error) {
	v = RestoredView{Dir: dir, Checked: dir == "", From: &BackupView{Backup: name}, QuietSecs: output.Secs(o.Wait), quiet: o.Wait}
	in := os.Stdin
	if name != "-" {
		if in, err = os.Open(name); err != nil {
			return v, err
		}
		defer func() { _ = in.Close() }()
	}
	count := &countingReader{r: in}
	if decompressor := decompressorFor(in); decompressor != "" {
		if name == "-" {
			return v, fmt.Errorf("the input is compressed; pipe it through %s first", decompressor)
		}
		return v, fmt.Errorf("%s is compressed; use '%s < %s | dlm restore -'",
			human.Printable(name), decompressor, human.Printable(name))
	}
	if name != "-" || v.Checked {
		h, err := offline.CheckBackup(bufio.NewReaderSize(count, 1<<20))
		if err != nil {
			return v, err
		}
		*v.From = newBackupView(name, count.n, h)
		if v.Checked {
			return v, nil
		}
		if _, err := in.Seek(0, io.SeekStart); err != nil {
			return v, err
		}
		count.n = 0
	}
	r, err := offline.Restore(dir, bufio.NewReaderSize(count, 1<<20), o)
	if err != nil {
		return v, err
	}
	*v.From = newBackupView(name, count.n, r.From)
	v.NewClusterID, v.FirstToken = fmt.Sprintf("%x", r.ClusterID), r.FirstToken
	return v, nil
}

// decompressorFor returns the program that decompresses f, judging by its magic number. It returns ""
// for an uncompressed file and for a stream.
func decompressorFor(f *os.File) string {
	head := make([]byte, 6)
	n, _ := f.ReadAt(head, 0)
	programs := map[string]string{
		"\x1f\x8b": "gunzip", "\x28\xb5\x2f\xfd": "unzstd", "\xfd7zXZ\x00": "unxz", "BZh": "bunzip2",
	}
	for magic, program := range programs {
		if strings.HasPrefix(string(head[:n]), magic) {
			return program
		}
	}
	return ""
}

type countingReader struct {
	r io.Reader
	n int64
}

func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.n += int64(n)
	return n, err
}

func restoreError(err error) error {
	if short, ok := errors.AsType[*offline.ShortWaitError](err); ok {
		return refuseShortWait(short)
	}
	switch {
	case errors.As(err, new(*offline.BackupDamage)):
		return &exit.Error{Code: exit.Damaged, Err: err}
	case errors.Is(err, offline.ErrClock):
		return fmt.Errorf("%w (--token-floor)", err)
	case errors.Is(err, fs.ErrExist):
		return fmt.Errorf("%w\nA restore needs an empty directory. "+
			"Check that this one does not hold an earlier restore, or newer data. "+
			"Then move it aside with 'dlm members set-aside DIR', or choose another directory", err)
	}
	return err
}
