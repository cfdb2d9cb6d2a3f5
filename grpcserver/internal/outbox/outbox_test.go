package outbox

import (
	"errors"
	"testing"
	"testing/synctest"

	dlmv1 "dlm/api/dlm/v1"
)

func deliver(o *Outbox, f *dlmv1.ServerFrame) bool { return o.Deliver(f, int64(f.SizeVT())) }

func take(o *Outbox) *dlmv1.ServerFrame {
	f, _ := o.next()
	return f
}

func answers(sequences ...uint64) *dlmv1.ServerFrame {
	f := &dlmv1.ServerFrame{}
	for _, s := range sequences {
		f.Answers = append(f.Answers, &dlmv1.Answer{Sequence: s})
	}
	return f
}

func TestOutboxPutsFramesTogether(t *testing.T) {
	o := New(&Budget{PerStream: 1 << 20, Total: 1 << 30}, nil)
	deliver(o, &dlmv1.ServerFrame{Hello: &dlmv1.Hello{MemberId: 1}})
	deliver(o, answers(1))
	deliver(o, answers(2, 3))
	deliver(o, &dlmv1.ServerFrame{Notices: []*dlmv1.Notice{{Lock: "a"}}})
	if f := take(o); f.GetHello() == nil || len(f.GetAnswers()) > 0 {
		t.Fatalf("the hello must travel alone, got %v", f)
	}
	f := take(o)
	if len(f.GetAnswers()) != 3 || len(f.GetNotices()) != 1 || f.GetAnswers()[2].GetSequence() != 3 {
		t.Fatalf("got %v, want all the rest in order", f)
	}
	deliver(o, answers(4))
	deliver(o, &dlmv1.ServerFrame{Hello: &dlmv1.Hello{MemberId: 1}})
	deliver(o, answers(5))
	if a, h, b := take(o), take(o), take(o); len(a.GetAnswers()) != 1 || h.GetHello() == nil || len(b.GetAnswers()) != 1 {
		t.Fatalf("got %v, %v, %v: a later hello travels alone too", a, h, b)
	}
	if take(o) != nil || o.bytes != 0 || o.share.Bytes.Load() != 0 {
		t.Fatalf("something is left: %d bytes, %d shared", o.bytes, o.share.Bytes.Load())
	}
}

func TestOutboxKeepsFramesSmall(t *testing.T) {
	o := New(&Budget{PerStream: 8 << 20, Total: 1 << 30}, nil)
	for range 5 {
		deliver(o, &dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{Data: make([]byte, 400<<10)}}})
	}
	var got []int
	for f := take(o); f != nil; f = take(o) {
		got = append(got, len(f.GetReads()))
	}
	if len(got) != 3 || got[0] != 2 || got[2] != 1 {
		t.Errorf("frames of %v reads, want 2 2 1", got)
	}
}

func TestOutboxEndsAStreamThatDoesNotRead(t *testing.T) {
	share := &Budget{PerStream: 64 << 10, Total: 100 << 10}
	big := func() *dlmv1.ServerFrame {
		return &dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{Data: make([]byte, 60<<10)}}}
	}
	share.Streams.Store(2)
	one, two := New(share, nil), New(share, nil)
	if !deliver(one, big()) || deliver(one, big()) {
		t.Fatal("the first frame is always taken, the second is over the limit of the stream")
	}
	select {
	case <-one.done:
	default:
		t.Fatal("the stream goes on")
	}
	if !errors.Is(one.Err(), ErrNotReading) || take(one) != nil || share.Bytes.Load() != 0 {
		t.Fatalf("err %v, %d bytes shared", one.Err(), share.Bytes.Load())
	}
	// Memory is short: the share of a stream is now less than its own limit.
	share.Bytes.Add(100 << 10)
	small := &dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{Data: make([]byte, 45<<10)}}}
	if !deliver(two, small) || deliver(two, answers(1, 2)) == false {
		t.Fatal("less than an equal share must be let in")
	}
	if deliver(two, &dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{Data: make([]byte, 10<<10)}}}) {
		t.Fatal("more than an equal share was let in")
	}
}

func TestOutboxEnds(t *testing.T) {
	share := &Budget{PerStream: 1 << 20, Total: 1 << 30}
	ended := func(o *Outbox) bool {
		select {
		case <-o.done:
			return true
		default:
			return false
		}
	}
	t.Run("finish sends what is there first", func(t *testing.T) {
		o := New(share, nil)
		deliver(o, answers(1))
		o.Claim()
		o.Finish(errStopping)
		if ended(o) || deliver(o, answers(2)) {
			t.Fatal("ended too early, or took more")
		}
		if f := take(o); len(f.GetAnswers()) != 1 || take(o) != nil || !ended(o) || !errors.Is(o.Err(), errStopping) {
			t.Fatalf("ended %v with %v", ended(o), o.Err())
		}
	})
	t.Run("a half-closed stream ends when nothing is owed", func(t *testing.T) {
		o := New(share, nil)
		o.TrackRequests()
		o.Received(4)
		o.HalfClose()
		o.Accepted([]*dlmv1.Request{{Sequence: 1}, {Sequence: 2}, {Sequence: 2}}) // the fourth is a read
		deliver(o, answers(1))
		take(o)
		if take(o) != nil || ended(o) {
			t.Fatal("ended with two answers to come")
		}
		deliver(o, answers(2)) // to both copies
		take(o)
		if take(o) != nil || ended(o) {
			t.Fatal("ended with the answer to a read to come")
		}
		deliver(o, &dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{}}})
		take(o)
		if ended(o) {
			t.Fatal("ended while the last answer was being sent")
		}
		if take(o) != nil || !ended(o) || o.Err() != nil {
			t.Fatalf("ended %v with %v", ended(o), o.Err())
		}
	})
	t.Run("abort is at once and once", func(t *testing.T) {
		o := New(share, nil)
		deliver(o, answers(1))
		o.Abort(errFailed)
		o.Abort(errStopping)
		o.Finish(errStopping)
		if !ended(o) || !errors.Is(o.Err(), errFailed) || take(o) != nil || share.Bytes.Load() != 0 {
			t.Fatalf("ended %v with %v", ended(o), o.Err())
		}
	})
}

// hasty is a client that asks again before the sending of its answer has returned.
type hasty struct {
	out  *Outbox
	busy int
}

func (h *hasty) Send(*dlmv1.ServerFrame) error {
	h.busy = h.out.Received(1)
	return nil
}

func TestHastyClientIsAlone(t *testing.T) {
	out := New(&Budget{PerStream: 1 << 20, Total: 1 << 30}, nil)
	out.Received(1)
	out.Deliver(&dlmv1.ServerFrame{Answers: []*dlmv1.Answer{{}}}, 1)
	client := &hasty{out: out}
	out.stream = client
	out.Claim()
	out.Drain()
	if client.busy != 1 {
		t.Errorf("the server works on %d requests when a client with an answer asks again, want 1", client.busy)
	}
	if busy := out.Received(0); busy != 1 {
		t.Errorf("then it works on %d, want 1", busy)
	}
}

var errStopping, errFailed = errors.New("stopping"), errors.New("failed")

func TestRefusalsCountWithTheirMemory(t *testing.T) {
	for index, wantCut := range []bool{true, false} {
		share := &Budget{PerStream: 1 << 20, Total: 100 << 10}
		o := New(share, nil)
		for range 1000 {
			a := &dlmv1.Answer{Index: uint64(index), Reason: dlmv1.Reason_REASON_INVALID}
			deliver(o, &dlmv1.ServerFrame{Answers: []*dlmv1.Answer{a}})
		}
		if cut := errors.Is(o.Err(), ErrNotReading); cut != wantCut {
			t.Errorf("with index %d the stream was ended: %v", index, cut)
		}
	}
}

func TestOutboxKeepsNoFrameThatHasLeftItsQueue(t *testing.T) {
	for name, leave := range map[string]func(*Outbox){
		"sent":    func(o *Outbox) { take(o) },
		"aborted": func(o *Outbox) { o.Abort(ErrNotReading) },
	} {
		o := New(&Budget{PerStream: 1 << 20, Total: 1 << 30}, nil)
		deliver(o, answers(1))
		deliver(o, &dlmv1.ServerFrame{Hello: &dlmv1.Hello{MemberId: 1}})
		leave(o)
		if kept := o.first[0].frame; kept != nil {
			t.Errorf("%s: the outbox still refers to %v", name, kept)
		}
	}
}

func TestAfterDoneRunsOnceWhicheverComesFirst(t *testing.T) {
	for _, endsFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			o := New(&Budget{}, nil)
			var got []error
			if endsFirst {
				o.Abort(ErrNotReading)
			}
			o.AfterDone(func() { got = append(got, o.Err()) })
			synctest.Wait()
			o.Abort(ErrNotReading)
			o.Abort(errors.New("too late"))
			synctest.Wait()
			if len(got) != 1 || got[0] != ErrNotReading {
				t.Errorf("ends first: %v: got %v, want the first status once", endsFirst, got)
			}
		})
	}
}

func TestReadBytesCountsAnInventory(t *testing.T) {
	pool := &dlmv1.PoolInfo{Inventory: []*dlmv1.SlotRange{{Count: 1, Named: &dlmv1.NamedSlot{Name: "a"}}}}
	if got := ReadBytes(&dlmv1.ReadAnswer{Pools: []*dlmv1.PoolInfo{pool}}); got < dlmv1.MessageFootprint {
		t.Errorf("got %d bytes, want at least %d", got, dlmv1.MessageFootprint)
	}
}
