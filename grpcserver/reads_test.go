package grpcserver

import (
	"testing"
	"testing/synctest"

	dlmv1 "dlm/api/dlm/v1"
)

// A client asks for far more than it reads. The server makes no more answers than one window holds, serves others meanwhile, and the client
// gets everything once it reads.
func TestReadsWaitForTheirReader(t *testing.T) {
	overBothInBubbles(t, func(t *testing.T, over connector) {
		const size, reads, window = 250_000, 200, 1 << 20
		s := startInMemory(t, Options{Dir: t.TempDir()})
		greedy, other := over(s), over(s)
		greedy.send(open("g", 0))
		session := greedy.answer().GetSession()
		greedy.send(acquire(session, 1, "l", nil))
		token := greedy.answer().GetToken()
		greedy.send(&dlmv1.Request{Session: session, Instance: 1, Sequence: 2, Watermark: 2, Op: &dlmv1.Request_Append{
			Append: &dlmv1.Append{File: "f", Lock: "l", Token: token, Data: make([]byte, size)},
		}})
		greedy.answer()
		for id := range uint64(reads) {
			if err := greedy.Send(&dlmv1.ClientFrame{Reads: []*dlmv1.Read{{Id: id + 1, Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: "f", Bytes: size}}}}}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if waits := s.share.Bytes.Load(); waits > window+size {
			t.Errorf("%d bytes wait to be sent", waits)
		}
		if err := other.Send(&dlmv1.ClientFrame{Reads: []*dlmv1.Read{{Id: 1, Op: getLock("l").GetOp()}}}); err != nil {
			t.Fatal(err)
		}
		if f := other.recv(); len(f.GetReads()) != 1 || len(f.GetReads()[0].GetLock().GetHolders()) != 1 {
			t.Errorf("got %v", f)
		}
		for next := uint64(1); next <= reads; {
			for _, a := range greedy.recv().GetReads() {
				if a.GetId() != next || len(a.GetData()) != size {
					t.Fatalf("got answer %d of %d bytes, want %d", a.GetId(), len(a.GetData()), next)
				}
				next++
			}
		}
		greedy.leave()
		other.leave()
		s.stop()
	})
}
