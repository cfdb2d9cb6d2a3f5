package recovery

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/grpcserver/inspect"
	"dlm/internal/memberid"
)

func NewDebug() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "debug",
		Short:   "Inspect a server's data directory",
		Long:    `Inspects the data directory of a stopped server.`,
		Example: `  dlm debug wal ./data`,
		Args:    cmdline.NoArguments,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newDebugWAL())
	return cmd
}

// WALView is a data directory as printed.
type WALView struct {
	Dir        string         `json:"dir" doc:"the data directory"`
	OK         bool           `json:"ok" doc:"true if no corruption was found and a server would start"`
	Damage     []damageView   `json:"damage" doc:"the corruption that was found"`
	State      *stateView     `json:"state,omitempty" doc:"the state that a server would recover"`
	Snapshots  []snapshotView `json:"snapshots" doc:"snapshots; recovery uses the last"`
	Segments   []segmentView  `json:"segments" doc:"log segments"`
	Files      []dataFileView `json:"files" doc:"stored files that the last snapshot refers to"`
	Unfinished []string       `json:"unfinished" doc:"leftover temporary files, which a server deletes"`
}

type damageView struct {
	File   string `json:"file" doc:"the corrupt file"`
	Offset int64  `json:"offset" doc:"byte offset in the file"`
	Why    string `json:"why" doc:"what is wrong"`
	Advice string `json:"advice,omitempty" doc:"what to do"`
}

type stateView struct {
	ClusterID   string  `json:"cluster_id" doc:"cluster ID in hexadecimal"`
	MemberID    string  `json:"member_id" doc:"member ID in hexadecimal"`
	Term        uint64  `json:"term" doc:"Raft term"`
	Index       uint64  `json:"index" doc:"index of the last entry"`
	ClusterTime float64 `json:"cluster_time_seconds" doc:"cluster time of the last entry"`
	Sealed      bool    `json:"sealed" doc:"true if the server shut down gracefully"`
	TornBytes   int64   `json:"torn_bytes" doc:"size of an incomplete, unacknowledged write at the end of the log"`
	Sessions    uint64  `json:"sessions" doc:"open sessions"`
	Locks       uint64  `json:"locks" doc:"locks that are held, awaited or in lock-delay"`
	Waiters     uint64  `json:"waiters" doc:"waiters of all locks"`
	Files       uint64  `json:"files" doc:"number of stored files"`
	LastToken   uint64  `json:"last_token" doc:"highest token granted"`
}

type snapshotView struct {
	File  string `json:"file" doc:"file name in the directory"`
	Bytes int64  `json:"bytes" doc:"file size"`
	Index uint64 `json:"index" doc:"last log index included"`
	Term  uint64 `json:"term" doc:"Raft term at that index"`
	State string `json:"state" doc:"newest, older or damaged"`
}

type segmentView struct {
	File    string `json:"file" doc:"file name in the directory"`
	Bytes   int64  `json:"bytes" doc:"file size"`
	Used    int64  `json:"used" doc:"offset of the end of the last frame"`
	Frames  int    `json:"frames" doc:"number of frames (batches and sync markers)"`
	Entries int    `json:"entries" doc:"number of log entries"`
	First   uint64 `json:"first" doc:"index of the first entry, or 0"`
	Last    uint64 `json:"last" doc:"index of the last entry, or 0"`
	State   string `json:"state" doc:"good, sealed (graceful shutdown), torn (incomplete last write, which is harmless), leftover (no longer needed) or damaged"`
}

type dataFileView struct {
	File   string `json:"file" doc:"file name in the directory"`
	Name   string `json:"name" doc:"the name that clients use"`
	Lock   string `json:"lock" doc:"the lock that the file is bound to"`
	Length uint64 `json:"length" doc:"length at the last snapshot; later appends are in the log"`
	State  string `json:"state" doc:"good or damaged"`
}

func newDebugWAL() *cobra.Command {
	var out output.Format
	var records bool
	cmd := &cobra.Command{
		Use:   "wal DIR",
		Short: "Verify a data directory and list its log, snapshots and files",
		Long: `Reads a data directory without modifying it. Verifies the snapshots, the write-ahead log and the
stored files against their checksums, and prints the state that a server would recover.

Stop the server first: a copy of a running server's directory can read as corrupt. No server can start
on DIR until this command exits.

If data is corrupt, prints the file, the offset and what to do, and exits with 74. Exits with 73 if
DIR is not a data directory.

--records also prints every log entry, including entries that were later overwritten.`,
		Example: `  dlm debug wal ./data
  dlm debug wal ./data --records
  dlm debug wal ./data -o json`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("debug wal: expected one directory; usage: dlm debug %s", cmd.Use)
			}
			return nil
		},
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return nil, cobra.ShellCompDirectiveFilterDirs
		},
		RunE: func(_ *cobra.Command, args []string) error { return runDebugWAL(args[0], out, records) },
	}
	out.Add(cmd)
	cmd.Flags().BoolVar(&records, "records", false, "print the log entries first; with -o json, one object per line")
	return cmd
}

func runDebugWAL(dir string, out output.Format, records bool) error {
	var visit func(inspect.Entry)
	var failed error
	if records {
		visit = func(e inspect.Entry) {
			if failed == nil {
				failed = printEntry(os.Stdout, out, e)
			}
		}
	}
	r, err := inspect.Inspect(dir, visit)
	switch {
	case errors.Is(err, inspect.ErrNoStore):
		return exit.Errorf(exit.Absent, "%s is not a server's data directory", human.Printable(dir))
	case errors.Is(err, inspect.ErrInUse):
		return fmt.Errorf("%w: stop the server first, or query it with 'dlm status'", err)
	case err != nil || failed != nil:
		return errors.Join(err, failed)
	}
	v := viewWAL(dir, r)
	if err := out.Print(v, v.table); err != nil {
		return err
	}
	if !v.OK {
		return &exit.Error{Code: exit.Damaged, Err: nil}
	}
	return nil
}

func viewWAL(dir string, r *inspect.Report) WALView {
	v := WALView{
		Dir: dir, OK: len(r.Damage) == 0, Damage: []damageView{}, Snapshots: []snapshotView{},
		Segments: []segmentView{}, Files: []dataFileView{}, Unfinished: append([]string{}, r.Temporaries...),
	}
	for _, d := range r.Damage {
		v.Damage = append(v.Damage, damageView(d))
	}
	if st := r.State; st != nil {
		v.State = &stateView{
			ClusterID: fmt.Sprintf("%x", st.GetClusterId()), MemberID: memberid.Format(st.GetMemberId()),
			Term: st.GetTerm(), Index: st.GetIndex(), ClusterTime: output.Secs(r.Time),
			Sealed: r.Recovered.Report.Sealed, TornBytes: r.Recovered.Report.TornBytes,
			Sessions: st.GetSessions(), Locks: st.GetLocks(),
			Waiters: st.GetWaiters(), Files: st.GetFiles(), LastToken: st.GetLastToken(),
		}
	}
	for i, s := range r.Snapshots {
		state := "older"
		switch {
		case s.Err != nil:
			state = "damaged"
		case i == len(r.Snapshots)-1:
			state = "newest"
		}
		v.Snapshots = append(v.Snapshots, snapshotView{filepath.Base(s.File), s.Bytes, s.Index, s.Term, state})
	}
	for _, s := range r.Segments {
		state := "good"
		switch {
		case s.Err != nil:
			state = "damaged"
		case s.Leftover:
			state = "leftover"
		case s.TornBytes > 0:
			state = "torn"
		case s.Sealed:
			state = "sealed"
		}
		v.Segments = append(v.Segments, segmentView{
			filepath.Base(s.File), s.Bytes, s.Used, s.Frames, s.Entries, s.First, s.Last, state,
		})
	}
	for _, f := range r.Files {
		state := "good"
		if f.Damaged {
			state = "damaged"
		}
		v.Files = append(v.Files, dataFileView{fmt.Sprintf("files/%016x", f.ID), f.Name, f.Lock, f.Length, state})
	}
	return v
}

func (v WALView) table(w io.Writer) {
	if st := v.State; st != nil {
		end := "it was not stopped in order"
		if st.Sealed {
			end = "it was stopped in order"
		}
		if st.TornBytes > 0 {
			end += fmt.Sprintf("; %d bytes of an unfinished batch follow the log, which is no damage", st.TornBytes)
		}
		output.Pairs(w, "cluster", st.ClusterID, "member", st.MemberID, "term", st.Term, "index", st.Index,
			"cluster time", human.Span(time.Duration(st.ClusterTime*float64(time.Second))), "sessions", st.Sessions,
			"locks", st.Locks, "waiters", st.Waiters, "files", st.Files, "last token", st.LastToken, "end", end)
		output.Line(w)
	}
	output.Line(w, "SNAPSHOT", "BYTES", "INDEX", "TERM", "STATE")
	for _, s := range v.Snapshots {
		output.Line(w, s.File, s.Bytes, s.Index, s.Term, s.State)
	}
	output.Line(w)
	output.Line(w, "SEGMENT", "BYTES", "USED", "FRAMES", "ENTRIES", "INDEXES", "STATE")
	for _, s := range v.Segments {
		indexes := "-"
		if s.Entries > 0 {
			indexes = fmt.Sprintf("%d-%d", s.First, s.Last)
		}
		output.Line(w, s.File, s.Bytes, s.Used, s.Frames, s.Entries, indexes, s.State)
	}
	if len(v.Files) > 0 {
		output.Line(w)
		output.Line(w, "DATA FILE", "NAME", "LOCK", "LENGTH", "STATE")
		for _, f := range v.Files {
			output.Line(w, f.File, human.Printable(f.Name), human.Printable(f.Lock), f.Length, f.State)
		}
	}
	for _, name := range v.Unfinished {
		output.Line(w)
		output.Line(w, name+" is a leftover temporary file and is not needed")
	}
	output.Line(w)
	if v.OK {
		output.Line(w, "no corruption found")
	}
	for _, d := range v.Damage {
		output.Line(w, fmt.Sprintf("DAMAGED: %s at offset %d: %s", d.File, d.Offset, d.Why))
		if d.Advice != "" {
			output.Line(w, "         "+d.Advice)
		}
	}
}
