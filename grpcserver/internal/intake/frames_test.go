package intake

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/budget"
)

// decode returns a frame's parts, joined again.
func decode(t *testing.T, b []byte) (*dlmv1.ClientFrame, error) {
	whole := &dlmv1.ClientFrame{}
	s := &Frames{
		Budgets:   budget.NewSet(budget.Share(0)),
		Unmarshal: func(b []byte, f *dlmv1.ClientFrame) error { return f.UnmarshalVT(b) },
		Deliver: func(part *dlmv1.ClientFrame, refused *Refusal) bool {
			if n := len(part.GetRequests()) + len(part.GetReads()); n > partItems || refused != nil {
				t.Fatalf("a part has %d items, and the refusal %v", n, refused)
			}
			proto.Merge(whole, part)
			return true
		},
	}
	if len(b) <= budget.Small {
		return whole, s.Decode(b)
	}
	return whole, s.Stream(bytes.NewReader(b), len(b))
}

func drawFrame(r *rand.Rand) *dlmv1.ClientFrame {
	f := &dlmv1.ClientFrame{}
	for range r.IntN(8) {
		size := r.IntN(1 << r.IntN(17))
		switch r.IntN(4) {
		case 0:
			f.Requests = append(f.Requests, &dlmv1.Request{Op: &dlmv1.Request_Append{Append: &dlmv1.Append{Data: make([]byte, size)}}})
		case 1:
			f.Requests = append(f.Requests, &dlmv1.Request{Awaited: make([]uint64, size)})
		case 2:
			for range size / 8 {
				f.Requests = append(f.Requests, &dlmv1.Request{})
			}
		case 3:
			f.Reads = append(f.Reads, &dlmv1.Read{Id: r.Uint64()})
		}
	}
	return f
}

// The parts add up to what the plain decoder makes of a frame, also if that is cut short.
func TestPartsMakeTheFrame(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		b, err := drawFrame(r).MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		if r.IntN(3) == 0 {
			b = b[:r.IntN(len(b)+1)]
		}
		want := &dlmv1.ClientFrame{}
		wantErr := want.UnmarshalVT(b)
		got, err := decode(t, b)
		if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(got, want) {
			t.Fatalf("seed %d: got %d requests and the error %v, want %d and %v",
				seed, len(got.GetRequests()), err, len(want.GetRequests()), wantErr)
		}
	}
}

// A refusal must reach the request, whichever encoder has written it.
func TestIdentify(t *testing.T) {
	long, key := string(make([]byte, 2*budget.Small)), []byte("0123456789abcdef")
	request := func(r *dlmv1.Request) *dlmv1.ClientFrame { return &dlmv1.ClientFrame{Requests: []*dlmv1.Request{r}} }
	for _, c := range [][2]*dlmv1.ClientFrame{
		{
			request(&dlmv1.Request{Session: 1, Instance: 2, Sequence: 3, Op: &dlmv1.Request_Append{Append: &dlmv1.Append{File: long}}}),
			request(&dlmv1.Request{Session: 1, Sequence: 3}),
		},
		{
			request(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: key, Label: long}}}),
			request(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: key}}}),
		},
		{
			{Reads: []*dlmv1.Read{{Id: 4, Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: long}}}}},
			{Reads: []*dlmv1.Read{{Id: 4}}},
		},
	} {
		generated, _ := c[0].MarshalVT()
		standard, _ := proto.Marshal(c[0])
		for _, b := range [][]byte{generated, standard} {
			if got := identify(b[:budget.Small]); !proto.Equal(got, c[1]) {
				t.Errorf("got %v, want %v", got, c[1])
			}
		}
	}
}
