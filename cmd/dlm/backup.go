package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/cmd/internal/human"
	"dlm/grpcserver"
	"dlm/internal/wholefile"
)

// backupView is a backup as printed.
type backupView struct {
	Backup      string  `json:"backup" doc:"file name, or - for a stream"`
	Bytes       int64   `json:"bytes" doc:"size of the backup"`
	ClusterID   string  `json:"cluster_id" doc:"source cluster, in hexadecimal"`
	MemberID    string  `json:"member_id" doc:"source member, in hexadecimal"`
	Index       uint64  `json:"index" doc:"last log index included"`
	Term        uint64  `json:"term" doc:"Raft term at that index"`
	ClusterTime float64 `json:"cluster_time_seconds" doc:"cluster time at that index"`
	LastToken   uint64  `json:"last_token" doc:"highest token granted up to that index"`
	Files       uint64  `json:"files" doc:"number of stored files"`
	FileBytes   uint64  `json:"file_bytes" doc:"total size of the stored files"`
	Sessions    uint64  `json:"sessions" doc:"sessions that were open (not included)"`
	Locks       uint64  `json:"locks" doc:"locks that were held, awaited or in lock-delay (not included)"`
}

func newBackupView(name string, bytes int64, h grpcserver.BackupHeader) backupView {
	return backupView{
		Backup: name, Bytes: bytes, ClusterID: fmt.Sprintf("%x", h.ClusterID), MemberID: fmt.Sprintf("%016x", h.MemberID),
		Index: h.Index, Term: h.Term, ClusterTime: secs(time.Duration(h.Stamp)), LastToken: h.LastToken, Files: h.Files, FileBytes: h.FileBytes,
		Sessions: h.Sessions, Locks: h.Locks,
	}
}

func (v backupView) table(w io.Writer) {
	pairs(w, "backup", human.Printable(v.Backup), "bytes", v.Bytes, "cluster", v.ClusterID, "member", v.MemberID, "index", v.Index,
		"term", v.Term, "cluster time", human.Span(time.Duration(v.ClusterTime*float64(time.Second))), "last token", v.LastToken,
		"files", fmt.Sprintf("%d of %d bytes", v.Files, v.FileBytes), "not in it", fmt.Sprintf("%s, %s", count(int(v.Sessions), "session"), count(int(v.Locks), "lock")))
}

func newBackup(g *globals) *cobra.Command {
	var out format
	var data string
	var force bool
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up a running server",
		Long: `Writes a backup to FILE, or to standard output if FILE is -. The backup contains the limits,
permissions, counters and stored files as of one log index. It does not contain sessions or locks. The
server keeps serving during the backup.

dlm writes to a temporary file and renames it to FILE after syncing and verifying it. An existing FILE
is replaced only with --force. A backup on standard output may be truncated by a failure, so verify it
with 'dlm restore --check'.

If the leader changes meanwhile, a backup to FILE starts over, up to five times. A backup on standard
output cannot, so dlm says that the leader has changed and exits with 72.

With --data, dlm backs up the data directory of a stopped server. This runs crash recovery on the
directory, as starting the server would. Its files keep their owner, even if you are root.

If a block is corrupt and no member has an intact copy, dlm reports the file and offset, writes no
backup and exits with 74.`,
		Example: `  dlm backup dlm.backup
  dlm backup - | gzip > dlm.backup.gz
  dlm backup dlm.backup --data ./data --force`,
		Args: oneName("backup", "file"),
		RunE: func(_ *cobra.Command, args []string) error {
			ctx, stop := untilSignal()
			defer stop()
			take := func(w io.Writer) error {
				if data != "" {
					return backupDir(ctx, data, w)
				}
				return g.backupOnce(ctx, w)
			}
			if args[0] == "-" {
				return take(os.Stdout)
			}
			v, err := backupToFile(args[0], force, take)
			if err != nil {
				if cause := context.Cause(ctx); cause != nil {
					return cause
				}
				return err
			}
			return out.print(v, v.table)
		},
	}
	out.add(cmd)
	cmd.Flags().StringVar(&data, "data", "", "back up this data `directory` of a stopped server")
	cmd.Flags().BoolVar(&force, "force", false, "replace FILE if it exists")
	return cmd
}

// backup has one of the servers send a backup. --connect-timeout bounds the wait for its first bytes.
func (g *globals) backup(ctx context.Context, w io.Writer) error {
	c, err := g.dial()
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	return c.Backup(ctx, w, g.connect)
}

func backupDir(ctx context.Context, dir string, w io.Writer) error {
	err := grpcserver.BackupDir(ctx, dir, func(b []byte) error { _, err := w.Write(b); return err })
	if errors.Is(err, grpcserver.ErrNoStore) {
		return &exitError{exitAbsent, fmt.Errorf("%s is not a server's data directory", human.Printable(dir))}
	}
	return err
}

// backupTo makes the file under another name, and gives it its own when it is whole, on the disk and verified.
func backupTo(name string, force bool, take func(io.Writer) error) (v backupView, err error) {
	exists := fmt.Errorf("%s already exists; choose another name, or use --force to replace it", human.Printable(name))
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return v, fmt.Errorf("%s is a directory; specify a file, such as %s", human.Printable(name), human.Printable(filepath.Join(name, "dlm.backup")))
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
	if err := take(f); err != nil {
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
		err = fmt.Errorf("%w\nThis file system cannot rename files. Use 'dlm backup - > FILE', and verify it with 'dlm restore FILE --check'", err)
	}
	return v, err
}

// verifyWritten opens the temporary file anew, because some shares cannot read a file that is being written.
func verifyWritten(temp, name string) (backupView, error) {
	f, err := os.Open(temp)
	if err != nil {
		return backupView{}, err
	}
	defer func() { _ = f.Close() }()
	in := &counter{r: f}
	h, err := grpcserver.CheckBackup(bufio.NewReaderSize(in, 1<<20))
	return newBackupView(name, in.n, h), err
}

// restoredView is what a restore has made, as printed.
type restoredView struct {
	Dir          string      `json:"dir" doc:"the new data directory"`
	Checked      bool        `json:"checked" doc:"true with --check"`
	NewClusterID string      `json:"new_cluster_id,omitempty" doc:"ID of the new cluster, in hexadecimal"`
	FirstToken   uint64      `json:"first_token,omitempty" doc:"lowest token that the new cluster will grant"`
	From         *backupView `json:"from" doc:"summary of the backup"`
}

func newRestore(*globals) *cobra.Command {
	var out format
	var data string
	var floor uint64
	var check bool
	cmd := &cobra.Command{
		Use:   "restore BACKUP",
		Short: "Create a data directory from a backup",
		Long: `Creates a data directory from BACKUP, a file written by 'dlm backup', or from standard input if
BACKUP is -. The directory must be empty or not exist. Start the server on it as usual. If you
are root, the files belong to the owner of the directory, or of its parent if it does not exist.

A restore brings back the stored files, their lock bindings, the limits and the permissions. Sessions,
locks and all changes after the backup are lost. The cluster gets a new ID, which tells clients that
their locks are gone. First stop the old servers permanently, then wait for the longest TTL in use:
until then, a partitioned client may believe that it still holds a lock.

Tokens are never reused. They continue above the backup's last token and above the wall clock in
milliseconds times 2048. If this machine's clock may be wrong, set --token-floor above every token that
was ever granted.

--check only verifies the backup and prints a summary. The exit code is 74 if the backup is corrupt.`,
		Example: `  dlm restore dlm.backup --check
  dlm restore dlm.backup --data ./restored
  gunzip < dlm.backup.gz | dlm restore - --data ./restored`,
		Args: oneName("restore", "backup"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if check == (data != "") {
				return usagef("restore: specify exactly one of --data and --check")
			}
			if check && floor != 0 {
				return usagef("restore: --token-floor cannot be combined with --check")
			}
			if floor > grpcserver.MaxTokenFloor {
				return usagef("restore: --token-floor must be at most %d, so that tokens are exact in a float64", uint64(grpcserver.MaxTokenFloor))
			}
			v, err := restore(args[0], data, floor)
			if err != nil {
				return restoreError(err)
			}
			return out.print(v, v.table)
		},
	}
	out.add(cmd)
	cmd.Flags().StringVar(&data, "data", "", "`directory` to create; must be empty or not exist")
	cmd.Flags().Uint64Var(&floor, "token-floor", 0, "grant no `token` below this one")
	cmd.Flags().BoolVar(&check, "check", false, "only verify the backup and print a summary")
	return cmd
}

func (v restoredView) table(w io.Writer) {
	v.From.table(w)
	if v.Checked {
		line(w)
		line(w, "the backup is intact")
		return
	}
	line(w)
	pairs(w, "restored to", human.Printable(v.Dir), "new cluster", v.NewClusterID, "first token", v.FirstToken)
}

// restore reads a file twice, so that damage is found before anything is made; a stream only once.
func restore(name, dir string, floor uint64) (v restoredView, err error) {
	v = restoredView{Dir: dir, Checked: dir == "", From: &backupView{Backup: name}}
	in := os.Stdin
	if name != "-" {
		if in, err = os.Open(name); err != nil {
			return v, err
		}
		defer func() { _ = in.Close() }()
	}
	count := &counter{r: in}
	if packed := packedWith(in); packed != "" {
		if name == "-" {
			return v, fmt.Errorf("the input is compressed; pipe it through %s first", packed)
		}
		return v, fmt.Errorf("%s is compressed; use '%s < %s | dlm restore -'", human.Printable(name), packed, human.Printable(name))
	}
	if name != "-" || v.Checked {
		h, err := grpcserver.CheckBackup(bufio.NewReaderSize(count, 1<<20))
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
	r, err := grpcserver.Restore(dir, bufio.NewReaderSize(count, 1<<20), floor)
	if err != nil {
		return v, err
	}
	*v.From = newBackupView(name, count.n, r.From)
	v.NewClusterID, v.FirstToken = fmt.Sprintf("%x", r.ClusterID), r.FirstToken
	return v, nil
}

// packedWith is the program that unpacks a file, by how it begins; "" if it is not packed, or a stream.
func packedWith(f *os.File) string {
	head := make([]byte, 6)
	n, _ := f.ReadAt(head, 0)
	for magic, program := range map[string]string{"\x1f\x8b": "gunzip", "\x28\xb5\x2f\xfd": "unzstd", "\xfd7zXZ\x00": "unxz", "BZh": "bunzip2"} {
		if strings.HasPrefix(string(head[:n]), magic) {
			return program
		}
	}
	return ""
}

type counter struct {
	r io.Reader
	n int64
}

func (c *counter) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.n += int64(n)
	return n, err
}

func restoreError(err error) error {
	switch {
	case errors.As(err, new(*grpcserver.BackupDamage)):
		return &exitError{exitDamaged, err}
	case errors.Is(err, grpcserver.ErrClock):
		return fmt.Errorf("%w (--token-floor)", err)
	case errors.Is(err, fs.ErrExist):
		return fmt.Errorf("%w\nA restore needs an empty directory. Move the existing data aside with 'dlm members set-aside', or choose another directory", err)
	}
	return err
}
