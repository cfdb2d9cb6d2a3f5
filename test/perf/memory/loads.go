package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

const maxBody = 6 << 20

// load is what each of the connections does.
type load struct {
	name  string
	reads bool // it needs the large lock, file and pools
	send  func(ctx context.Context, t *target, connection int) error
}

// target is a server, and the holds under which the loads append.
type target struct {
	address                  string
	session, instance, token uint64 // of the lock "frames"
	handle                   string // of the HTTP session that holds the lock "http"
	httpToken                uint64
	firstRead                sync.Once // see dawdle
}

// prepare creates what the loads need. With reads, that includes the lock "large", whose holders fill
// a response, the file "large", and the large pools.
func prepare(ctx context.Context, c *client.Client, address string, reads bool) (*target, error) {
	if err := c.SetLimits(ctx, &dlmv1.Limits{AppendBytes: dlmv1.MaxAppendBytes}); err != nil {
		return nil, err
	}
	t := &target{address: address}
	if err := t.acquireOverGRPC(ctx); err != nil {
		return nil, err
	}
	if err := t.acquireOverHTTP(ctx); err != nil || !reads {
		return t, err
	}
	if err := preparePools(ctx, c); err != nil {
		return nil, err
	}
	s, err := c.OpenSession(ctx)
	if err != nil {
		return nil, err
	}
	for range 800 {
		if _, err := s.Lock(ctx, "large", client.Shared(), client.Value(bytes.Repeat([]byte("v"), 4096))); err != nil {
			return nil, err
		}
	}
	l, err := s.Lock(ctx, "writer")
	for i := 0; i < 8 && err == nil; i++ {
		_, err = l.Append(ctx, "large", make([]byte, 1<<20))
	}
	return t, err
}

// loads returns all loads. The last one mixes the others.
func loads() []load {
	all := slices.Concat(httpLoads(), protobufLoads())
	mixed := func(ctx context.Context, t *target, i int) error { return all[i%len(all)].send(ctx, t, i) }
	return append(slices.Clip(all), load{"all together", true, mixed})
}

func httpLoads() (all []load) {
	// add adds a POST whose body repeats element between start and end.
	add := func(path, what, start, element, end string) {
		body := sync.OnceValue(func() string {
			return start + strings.Repeat(element, (maxBody-len(start)-len(end))/len(element)) + end
		})
		all = append(all, load{"POST " + path + ": " + what, false, func(ctx context.Context, t *target, _ int) error {
			return t.request(ctx, http.MethodPost, path, 0, body())
		}})
	}
	for _, route := range [][2]string{
		{"locks/a/acquire", "value"},
		{"locks/a/acquire", "selector"},
		{"locks/a/renew", "value"},
		{"locks/a/release", "end"},
		{"locks/a/check", "token"},
		{"locks/a/revoke", "why"},
		{"pools/a/set", "by"},
		{"pools/a/apply", "by"},
		{"pools/a/disable", "why"},
		{"pools/a/enable", "by"},
		{"pools/a/remove", "by"},
		{"sessions", "label"},
		{"sessions/renew", "session"},
		{"sessions/holds", "session"},
		{"sessions/close", "session"},
		{"sessions/1/revoke", "why"},
		{"batch/poll", "mailbox"},
		{"files/f/delete", "lock"},
	} {
		add("/v1/"+route[0], "long "+route[1], `{"`+route[1]+`":"`, "x", `"}`)
	}
	add("/v1/locks/a/acquire", "many locks", `{"also":[`, `"",`, `""]}`)
	add("/v1/pools/a/apply", "many slots", `{"inventory":[`, "{},", "{}]}")
	add("/v1/pools/a/apply", "many attributes", `{"inventory":[{"name":"a","attributes":{`, `"a":"",`, `"a":""}}]}`)
	add("/v1/pools/a/disable", "many names", `{"names":[`, `"",`, `""]}`)
	add("/v1/batch", "many requests", `{"client":"0123456789abcdef","requests":[`, "{},", "{}]}")
	holds := `{"holds":[` + strings.Repeat(`{"token":1},`, dlmv1.MaxCloseHolds-1) + `{"token":1}]},`
	add("/v1/batch", "many holds", `{"client":"0123456789abcdef","requests":[`, holds, "{}]}")

	base64 := strings.Repeat("AAAA", dlmv1.MaxAppendBytes/3)
	all = append(all, load{"POST /v1/files/f/append: 4 MiB", false, func(ctx context.Context, t *target, _ int) error {
		start := fmt.Sprintf(`{"session":%q,"lock":"http","token":%d,"base64":"`, t.handle, t.httpToken)
		return t.request(ctx, http.MethodPost, "/v1/files/f/append", http.StatusOK, start, base64, `"}`)
	}})
	for _, path := range []string{"/v1/locks/large", "/v1/locks", "/v1/files/large", "/v1/pools/pool-0", "/v1/pools"} {
		all = append(all, load{"GET " + path, true, func(ctx context.Context, t *target, _ int) error {
			return t.request(ctx, http.MethodGet, path, http.StatusOK)
		}})
	}
	return all
}

func protobufLoads() (all []load) {
	data := make([]byte, dlmv1.MaxAppendBytes)
	appendOf := func(t *target, i int) *dlmv1.Request {
		op := &dlmv1.Append{File: "g", Lock: "frames", Token: t.token, Data: data}
		return &dlmv1.Request{
			Session: t.session, Instance: t.instance, Sequence: uint64(2 + i), Watermark: 2,
			Op: &dlmv1.Request_Append{Append: op},
		}
	}
	const emptyItems = dlmv1.MaxMessageBytes / 2
	manyHolds := &dlmv1.Request{Op: &dlmv1.Request_Close{Close: withEmptyItems(&dlmv1.Close{}, 2, emptyItems)}}
	manySlots := &dlmv1.Request{Op: &dlmv1.Request_ChangePool{ChangePool: withEmptyItems(&dlmv1.ChangePool{}, 8, emptyItems)}}
	manyRequests := withEmptyItems(&dlmv1.ClientFrame{}, 1, emptyItems)
	getLock := &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "large"}}}
	listPools := &dlmv1.Read{Op: &dlmv1.Read_ListPools{ListPools: &dlmv1.ListPools{}}}
	readFile := &dlmv1.Read{Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: "large", Bytes: 256 << 10}}}

	all = []load{
		{"gRPC Call: append 4 MiB", false, func(ctx context.Context, t *target, i int) error {
			return t.call(ctx, appendOf(t, i), dlmv1.Reason_REASON_OK)
		}},
		{"gRPC Call: many holds", false, func(ctx context.Context, t *target, _ int) error {
			return t.call(ctx, manyHolds, dlmv1.Reason_REASON_INVALID)
		}},
		{"gRPC Call: many slots", false, func(ctx context.Context, t *target, _ int) error {
			return t.call(ctx, manySlots, dlmv1.Reason_REASON_INVALID)
		}},
		{"gRPC Query: large lock", true, func(ctx context.Context, t *target, _ int) error { return t.query(ctx, getLock) }},
		{"gRPC Query: large pools", true, func(ctx context.Context, t *target, _ int) error { return t.query(ctx, listPools) }},
	}
	for _, over := range []transport{{"gRPC Stream", dialGRPCStream}, {"raw TCP", dialRaw}} {
		add := func(what string, reads bool, want dlmv1.Reason, frame func(*target, int) *dlmv1.ClientFrame) {
			all = append(all, load{over.name + ": " + what, reads, func(ctx context.Context, t *target, i int) error {
				return t.exchange(ctx, over, frame(t, i), want)
			}})
		}
		always := func(f *dlmv1.ClientFrame) func(*target, int) *dlmv1.ClientFrame {
			return func(*target, int) *dlmv1.ClientFrame { return f }
		}
		add("append 4 MiB", false, dlmv1.Reason_REASON_OK, func(t *target, i int) *dlmv1.ClientFrame {
			return &dlmv1.ClientFrame{Requests: []*dlmv1.Request{appendOf(t, i)}}
		})
		add("many holds", false, dlmv1.Reason_REASON_INVALID, always(&dlmv1.ClientFrame{Requests: []*dlmv1.Request{manyHolds}}))
		add("many requests", false, dlmv1.Reason_REASON_INVALID, always(manyRequests))
		add("large lock", true, dlmv1.Reason_REASON_OK, always(&dlmv1.ClientFrame{Reads: []*dlmv1.Read{getLock}}))
		add("large pools", true, dlmv1.Reason_REASON_OK, always(&dlmv1.ClientFrame{Reads: []*dlmv1.Read{listPools}}))
		add("file reads", true, dlmv1.Reason_REASON_OK, always(&dlmv1.ClientFrame{Reads: slices.Repeat([]*dlmv1.Read{readFile}, 32)}))
	}
	return all
}

// withEmptyItems makes m encode with n empty messages in a field, without building them.
func withEmptyItems[M proto.Message](m M, field byte, n int) M {
	const lengthDelimited = 2
	m.ProtoReflect().SetUnknown(bytes.Repeat([]byte{field<<3 | lengthDelimited, 0}, n))
	return m
}
