package replica_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// answered are the answers to reads that a connection was given, and their bytes.
func (m *member) answered(conn uint64) (answers []*dlmv1.ReadAnswer, bytes int) {
	for _, f := range m.got[conn] {
		for _, a := range f.GetReads() {
			answers = append(answers, a)
			bytes += a.SizeVT()
		}
	}
	return answers, bytes
}

func readFile(id uint64, file string) *dlmv1.Read {
	return &dlmv1.Read{Id: id, Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: file, Bytes: 256 << 10}}}
}

var statusRead = &dlmv1.Read{Id: 1, Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}

// Appends that are not in their files yet are no reads that wait.
func TestReadsGoOnBehindAppends(t *testing.T) {
	m := newMember(t, replica.Config{MaxPending: 16})
	s := m.open(1, 1)
	g := m.call(1, acquire(s, 1, "l"))
	m.hold = true
	const files = 40
	for i := range uint64(files) {
		if a := m.call(1, appendTo(s, 2+i, fmt.Sprint("file", i), "l", g.GetToken(), "x")); a.GetReason() != 0 {
			t.Fatal(a)
		}
	}
	if a := m.read(1, statusRead); a.GetReason() != 0 || a.GetStatus().GetFiles() != files {
		t.Fatalf("got %v", a)
	}
	check := &dlmv1.Read{Id: 2, Op: &dlmv1.Read_CheckToken{CheckToken: &dlmv1.CheckToken{Lock: "l", Token: g.GetToken()}}}
	if a := m.read(1, check); !a.GetCurrent() {
		t.Fatalf("got %v", a)
	}

	// A read of a file waits for the writes to that file, and for no others.
	m.hold = false
	m.node.Receive(m.now, 1, &dlmv1.ClientFrame{Reads: []*dlmv1.Read{readFile(3, "file39")}})
	m.node.FileDone(m.now, m.held.Run(m.st))
	e := m.node.Flush(m.now)
	res := e.File.Run(m.st)
	m.node.FileDone(m.now, res)
	e = m.node.Flush(m.now)
	if len(e.Frames) != 1 || string(e.Frames[0].Frame.GetReads()[0].GetData()) != "x" {
		t.Fatalf("got %v", e.Frames)
	}
}

// Many small appends to a file take one write of it, however many files there are.
func TestAppendsToAFileShareItsWrite(t *testing.T) {
	m := newMember(t, replica.Config{})
	s := m.open(1, 1)
	g := m.call(1, acquire(s, 1, "l"))
	m.hold = true
	const files, each = 100, 20
	seq := uint64(2)
	want := map[string]string{}
	for i := range each {
		for f := range files {
			name, data := fmt.Sprint("file", f), fmt.Sprint(i, ",")
			m.call(1, appendTo(s, seq, name, "l", g.GetToken(), data))
			want[name] += data
			seq++
		}
	}
	m.hold = false
	before := m.disk.Ops()
	m.node.FileDone(m.now, m.held.Run(m.st))
	m.settle()
	if ops := m.disk.Ops() - before; ops > 12*files {
		t.Errorf("%d appends to %d files took %d operations of the disk", files*each, files, ops)
	}
	for name, data := range want {
		if a := m.read(1, readFile(seq, name)); string(a.GetData()) != data {
			t.Fatalf("%s has %q, want %q", name, a.GetData(), data)
		}
	}
}

// A node that stops leaves what is in the log to the next start.
func TestStopDoesNotWaitForAppends(t *testing.T) {
	m := newMember(t, replica.Config{})
	s := m.open(1, 1)
	g := m.call(1, acquire(s, 1, "l"))
	m.hold = true
	const files = 300
	for i := range uint64(files) {
		m.call(1, appendTo(s, 2+i, fmt.Sprint("file", i), "l", g.GetToken(), "x"))
	}
	m.node.Stop()
	m.hold = false
	m.node.FileDone(m.now, m.held.Run(m.st))
	tasks := 0
	for !m.node.Idle() {
		e := m.node.Flush(m.now)
		if e.File != nil {
			tasks++
			m.node.FileDone(m.now, e.File.Run(m.st))
		}
		if e.Log != nil {
			m.node.LogDone(m.now, e.Log.Run(m.st))
		}
		if tasks > 2 {
			t.Fatal("the node still writes")
		}
	}
	m.restart(true)
	m.node.Connect(m.now, 2)
	for i := range uint64(files) {
		if a := m.read(2, readFile(i+1, fmt.Sprint("file", i))); string(a.GetData()) != "x" {
			t.Fatalf("file%d: %v", i, a)
		}
	}
}

// A client that does not read gets only what fits into its window, and delays no other client. It
// gets the rest once it reads.
func TestAnswersWaitForTheSendWindow(t *testing.T) {
	const window, size, reads = 64 << 10, 30 << 10, 50
	m := newMember(t, replica.Config{ReadWindow: window})
	s := m.open(1, 1)
	g := m.call(1, acquire(s, 1, "l"))
	if a := m.call(1, appendTo(s, 2, "f", "l", g.GetToken(), strings.Repeat("x", size))); a.GetReason() != 0 {
		t.Fatal(a)
	}
	m.node.Connect(m.now, 2)
	m.deaf = map[uint64]bool{2: true}
	f := &dlmv1.ClientFrame{}
	for i := range uint64(reads) {
		f.Reads = append(f.Reads, readFile(i+1, "f"))
	}
	m.node.Receive(m.now, 2, f)
	m.settle()
	if got, bytes := m.answered(2); bytes > window+size+1000 || len(got) == 0 {
		t.Fatalf("%d answers with %d bytes were made for one who takes none", len(got), bytes)
	}
	if a := m.read(1, statusRead); a.GetReason() != 0 {
		t.Fatalf("got %v", a)
	}
	m.deaf = nil
	m.node.Taken(2)
	m.settle()
	var ids []uint64
	got, _ := m.answered(2)
	for _, a := range got {
		ids = append(ids, a.GetId())
		if len(a.GetData()) != size {
			t.Fatalf("got %v", a)
		}
	}
	if len(ids) != reads || !slices.IsSorted(ids) {
		t.Fatalf("the reads that were answered: %v", ids)
	}
}

// One Flush makes a slice of what is asked for, so that requests do not wait for all of it.
func TestReadsComeInSlices(t *testing.T) {
	m := newMember(t, replica.Config{ReadSlice: 1 << 10})
	m.open(1, 1)
	f := &dlmv1.ClientFrame{}
	for i := range uint64(100) {
		f.Reads = append(f.Reads, &dlmv1.Read{Id: i + 1, Op: statusRead.Op})
	}
	m.node.Receive(m.now, 1, f)
	flushes, answers := 0, 0
	for answers < 100 {
		n := 0
		for _, o := range m.node.Flush(m.now).Frames {
			n += len(o.Frame.GetReads())
		}
		if flushes++; n == 0 || n > 10 {
			t.Fatalf("%d answers in flush %d", n, flushes)
		}
		answers += n
		if at, ok := m.node.NextTimer(); answers < 100 && (!ok || at > m.now) {
			t.Fatal("the node does not want to go on")
		}
	}
}

// What an operator revokes may be more than an answer can name. Then the answer prolongs nothing, and the next one names others.
func TestLossesInPages(t *testing.T) {
	m := newMember(t, replica.Config{})
	operator, holder := m.open(1, 1), m.open(2, 2)
	const locks = 150
	why := strings.Repeat("w", 60<<10)
	m.call(1, &dlmv1.Request{Session: operator, Instance: 1, Sequence: 1, Watermark: 1, Op: &dlmv1.Request_SetLimits{
		SetLimits: &dlmv1.SetLimits{Limits: &dlmv1.Limits{TextBytes: 64 << 10}},
	}})
	tokens := map[uint64]string{}
	for i := range uint64(locks) {
		name := fmt.Sprint("l", i)
		tokens[m.call(2, acquire(holder, 1+i, name)).GetToken()] = name
		m.call(1, &dlmv1.Request{Session: operator, Instance: 1, Sequence: 2 + i, Watermark: 2 + i, Op: &dlmv1.Request_Revoke{
			Revoke: &dlmv1.Revoke{Lock: name, Why: why},
		}})
	}
	seq := uint64(locks + 1)
	for pages := 1; ; pages++ {
		m.advance(1e9)
		before := len(m.answers(2))
		m.send(2, &dlmv1.Request{Session: holder, Instance: 1, Sequence: seq, Watermark: seq, Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}})
		m.advance(1e9)
		a := m.answers(2)[before]
		seq++
		if a.SizeVT() > dlmv1.MaxMessageBytes || a.GetMoreLosses() != (a.GetSessionDeadline() == 0) || len(a.GetLosses()) == 0 {
			t.Fatalf("%d bytes with %d losses, more: %v, deadline %d", a.SizeVT(), len(a.GetLosses()), a.GetMoreLosses(), a.GetSessionDeadline())
		}
		for _, x := range a.GetLosses() {
			if tokens[x.GetToken()] != x.GetLock() {
				t.Fatalf("%s is named twice, or is another's", x.GetLock())
			}
			delete(tokens, x.GetToken())
			m.call(2, release(holder, seq, x.GetLock(), x.GetToken()))
			seq++
		}
		if !a.GetMoreLosses() {
			if len(tokens) > 0 || pages < 3 {
				t.Fatalf("%d losses were not named in %d pages", len(tokens), pages)
			}
			return
		}
	}
}

// A snapshot counts on the bytes of files, of which many may wait when it is taken.
func TestSnapshotWaitsForItsFiles(t *testing.T) {
	m := newMember(t, replica.Config{SnapshotBytes: 120 << 10})
	s := m.open(1, 1)
	g := m.call(1, acquire(s, 1, "l"))
	m.hold = true
	const files = 300
	for i := range uint64(files) {
		m.call(1, appendTo(s, 2+i, fmt.Sprint("file", i), "l", g.GetToken(), "x"))
	}
	m.hold = false
	task := m.held
	for last := false; !last; {
		res := task.Run(m.st)
		_, _, last, _ = res.SnapshotPart()
		m.node.FileDone(m.now, res)
		e := m.node.Flush(m.now)
		m.ok(e.Err)
		if e.Log != nil {
			m.node.LogDone(m.now, e.Log.Run(m.st))
		}
		if task = e.File; task == nil && !last {
			t.Fatal("no snapshot was taken")
		}
	}
	m.restart(true)
	m.node.Connect(m.now, 2)
	for i := range uint64(files) {
		if a := m.read(2, readFile(i+1, fmt.Sprint("file", i))); string(a.GetData()) != "x" {
			t.Fatalf("file%d: %v", i, a)
		}
	}
}
