package grpcserver

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/kit/testsize"
)

// These tests draw requests of the largest size from the API's own descriptions, so they also cover
// routes and fields that are added later. They count what the whole process allocates, garbage included.

// allocationFactor bounds what a request may allocate, in multiples of its size.
const allocationFactor = 16

func checkAllocation(t *testing.T, what string, size int, send func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	send()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > allocationFactor*uint64(size) {
		t.Errorf("%s: a request of %d bytes has allocated %d MiB", what, size, got>>20)
	}
}

type jsonSchema struct {
	Ref        string `json:"$ref"`
	Properties map[string]jsonSchema
	Items      *jsonSchema
}

// jsonShape is a body that repeats an element between a start and an end.
type jsonShape struct{ start, element, end string }

// jsonShapes returns the ways to make a value of a schema large: one for each array, and a drawn one
// for each object.
func jsonShapes(r *rand.Rand, s jsonSchema, named map[string]jsonSchema) (all []jsonShape) {
	if s.Ref != "" {
		s = named[s.Ref[strings.LastIndex(s.Ref, "/")+1:]]
	}
	if s.Items != nil {
		element := map[bool]string{true: "{}", false: `"1"`}[s.Items.Ref != ""]
		all = append(all, jsonShape{"[", element + ",", element + "]"})
		if s.Items.Ref != "" {
			unknown := "{" + strings.Repeat(`"a":0,`, 1023) + `"a":0}`
			all = append(all, jsonShape{"[", unknown + ",", unknown + "]"})
		}
		for _, inner := range jsonShapes(r, *s.Items, named) {
			all = append(all, jsonShape{"[" + inner.start, inner.element, inner.end + "]"})
		}
		return all
	}
	names := slices.Sorted(maps.Keys(s.Properties))
	if len(names) == 0 {
		return nil
	}
	for _, name := range names {
		spelled := []string{name, strings.ToUpper(name), fmt.Sprintf(`\u%04x%s`, name[0], name[1:])}[r.IntN(3)]
		for _, inner := range jsonShapes(r, s.Properties[name], named) {
			all = append(all, jsonShape{`{"` + spelled + `":` + inner.start, inner.element, inner.end + "}"})
		}
	}
	start := `{"` + names[r.IntN(len(names))] + `":`
	return append(all, []jsonShape{
		{start + `"`, "x", `"}`},
		{start + `"`, `\"`, `"}`},
		{start, "[", ""},
		{start + "[", "0,", "0]}"},
		{start + "null", `,"a":0`, "}"},
		{`{"`, "x", `":0}`},
	}[r.IntN(6)])
}

func TestLargestBodiesAllocateLittle(t *testing.T) {
	testsize.Slow(t)
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		var api struct {
			Components struct{ Schemas map[string]jsonSchema }
			Paths      map[string]map[string]struct {
				RequestBody struct {
					Content map[string]struct{ Schema jsonSchema }
				}
			}
		}
		if err := json.Unmarshal([]byte(u.get("/openapi.json").body), &api); err != nil {
			t.Fatal(err)
		}
		r, sent := rand.New(rand.NewPCG(1, 0)), 0
		for _, path := range slices.Sorted(maps.Keys(api.Paths)) {
			schema := api.Paths[path]["post"].RequestBody.Content["application/json"].Schema
			url := "http://127.0.0.1" + strings.NewReplacer("{lock}", "a", "{file}", "f", "{id}", "1").Replace(path)
			for _, s := range jsonShapes(r, schema, api.Components.Schemas) {
				body := s.start + strings.Repeat(s.element, (6<<20-len(s.start+s.end))/len(s.element)) + s.end
				sent++
				checkAllocation(t, fmt.Sprintf("%s %.40v", path, s), len(body), func() {
					response, err := u.c.Post(url, "application/json", strings.NewReader(body))
					if err != nil {
						t.Fatal(err)
					}
					_ = response.Body.Close()
					if response.StatusCode >= http.StatusInternalServerError {
						t.Errorf("%s %.40v: %s", path, s, response.Status)
					}
				})
			}
		}
		if sent < 20 {
			t.Errorf("only %d bodies were drawn", sent)
		}
	})
}

// longLists returns, for each list in a message, an encoding of about 4 MiB in which it is full.
func longLists(m protoreflect.MessageDescriptor) map[string][]byte {
	all := map[string][]byte{}
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		enclose := func(value []byte) []byte {
			return protowire.AppendBytes(protowire.AppendTag(nil, f.Number(), protowire.BytesType), value)
		}
		switch name := string(f.Name()); {
		case f.IsPacked():
			all[name] = enclose(bytes.Repeat([]byte{1}, dlmv1.MaxMessageBytes))
		case f.IsList():
			all[name] = bytes.Repeat(enclose(nil), dlmv1.MaxMessageBytes/len(enclose(nil)))
		case f.Message() != nil:
			for inner, b := range longLists(f.Message()) {
				all[name+"."+inner] = enclose(b)
			}
		}
	}
	return all
}

func TestLongestListsAllocateLittle(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, _ httpUser) {
		c, cc := s.connect()
		defer cc.Close()
		for _, tr := range transports {
			st := tr.over(s)
			for name, b := range longLists((&dlmv1.Request{}).ProtoReflect().Descriptor()) {
				r := &dlmv1.Request{Session: 7, Sequence: 9}
				r.ProtoReflect().SetUnknown(b) // encoded as it is
				checkAllocation(t, name+" over "+tr.name, len(b), func() {
					st.send(r)
					if a := st.answer(); a.GetSequence() != 9 || a.GetReason() != dlmv1.Reason_REASON_INVALID {
						t.Errorf("%s over %s: %v", name, tr.name, a)
					}
				})
				checkAllocation(t, name+" in a call", len(b), func() {
					if _, a := refused(t, c, r); a.GetReason() != dlmv1.Reason_REASON_INVALID {
						t.Errorf("%s in a call: %v", name, a)
					}
				})
			}
			st.leave()
		}
		for name, b := range longLists((&dlmv1.Read{}).ProtoReflect().Descriptor()) {
			r := &dlmv1.Read{}
			r.ProtoReflect().SetUnknown(b)
			checkAllocation(t, name, len(b), func() {
				if _, err := c.Query(t.Context(), r); status.Code(err) != codes.InvalidArgument {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
	})
}
