package check

import (
	"bytes"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
)

// CheckTable compares a server's listings with the model.
func (s *Suite) CheckTable(server observe.Server) {
	for _, r := range []*dlmv1.Read{
		{Op: &dlmv1.Read_ListLocks{ListLocks: &dlmv1.ListLocks{}}},
		{Op: &dlmv1.Read_ListSessions{ListSessions: &dlmv1.ListSessions{}}},
		{Op: &dlmv1.Read_ListFiles{ListFiles: &dlmv1.ListFiles{}}},
		{Op: &dlmv1.Read_ListHistory{ListHistory: &dlmv1.ListHistory{Limit: 1000}}},
		{Op: &dlmv1.Read_ListPools{ListPools: &dlmv1.ListPools{}}},
	} {
		if wrong := s.Log.ReadError(r, server.Table().Read(r)); wrong != "" {
			s.Fail("G6", "server %d has %s", server.ID(), wrong)
		}
	}
}

// StoredFile is a file as one server has it.
type StoredFile struct {
	Served      []byte // through the server's code
	OnDisk      []byte // read directly, so it may have unacknowledged bytes at its end
	Err         error
	Irreparable bool // injected corruption explains Err
}

// CheckFiles compares one server's copy of each file with the log and the acknowledged appends (G5).
func (s *Suite) CheckFiles(read func(*model.File) StoredFile) {
	for _, f := range s.Log.Files {
		if f.Died == 0 {
			s.checkFile(f, read(f))
		}
	}
}

func (s *Suite) checkFile(want *model.File, got StoredFile) {
	s.Checked("G5 file")
	switch {
	case got.Irreparable:
		s.Count("a file is refused for damage that a recovery met")
	case got.Err != nil:
		s.Fail("G5", "file %q: %v", want.Name, got.Err)
	case !bytes.Equal(got.Served, want.Data):
		s.Fail("G5", "file %q is served with %d bytes that are not the %d acknowledged ones",
			want.Name, len(got.Served), len(want.Data))
	case !bytes.HasPrefix(got.OnDisk, want.Data):
		s.Fail("G5", "file %q has %d bytes on the disk that are not the %d acknowledged ones",
			want.Name, len(got.OnDisk), len(want.Data))
	default:
		created := want.Born
		if s.Log.DeletedAt(want.Name, created) {
			created++ // appends in that entry may belong to the deleted file
		}
		s.appends.Check(s.Report, want.Name, created, got.Served)
		s.recorder.finalContents(want.Name, got.Served)
	}
}

// CheckCopy reports whether a backup or a restore has exactly the files of the log at an index (G5).
func (s *Suite) CheckCopy(what string, index uint64, records []core.FileRecord, contents map[string][]byte) bool {
	files := 0
	for _, f := range s.Log.Files {
		if !f.Lives(index) {
			continue
		}
		files++
		want, got := f.Data[:f.At(index)], contents[f.Name]
		describes := func(r core.FileRecord) bool { return r.Name == f.Name && r.Lock == f.Lock }
		if !slices.ContainsFunc(records, describes) || !bytes.Equal(got, want) {
			s.Fail("G5", "%s of position %d has %d bytes of %q (lock %q) that are not the %d of the log",
				what, index, len(got), f.Name, f.Lock, len(want))
			return false
		}
	}
	if files != len(records) {
		s.Fail("G5", "%s of position %d has %d files, the log %d", what, index, len(records), files)
		return false
	}
	return true
}

// CheckRestored requires that a restored cluster has a new ID and no sessions (G8), and reuses no token
// of the whole run (G3). It applies requests to the table, which must not belong to a running server.
func (s *Suite) CheckRestored(table *core.Core) {
	s.Checked("G3 restore")
	if table.ClusterID() == s.initial.ClusterID {
		s.Fail("G8", "a restored cluster has the old ID, so its clients do not learn that their sessions are gone")
	}
	status := table.Read(&dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}).GetStatus()
	if status.GetSessions()+status.GetLocks()+status.GetWaiters() != 0 {
		s.Fail("G8", "sessions, locks or waiters survive a restore: %v", status)
		return
	}
	if table.Rights() != nil {
		return // it serves no anonymous client
	}
	apply := func(r *dlmv1.Request) *dlmv1.Answer {
		return table.Apply(table.Index()+1, table.Now(), []*dlmv1.Request{r}).Answers[0]
	}
	session := apply(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: make([]byte, 16)}}}).GetSession()
	if session <= s.Log.LastSession {
		s.Fail("G8", "session %d is given after a restore, and %d was given before it", session, s.Log.LastSession)
	}
	acquire := &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: "lock-0"}}
	token := apply(&dlmv1.Request{Session: session, Instance: 1, Sequence: 1, Watermark: 1, Op: acquire}).GetToken()
	if token <= s.Log.LastToken {
		s.Fail("G3", "token %d is granted after a restore, and %d was granted before it", token, s.Log.LastToken)
	}
}
