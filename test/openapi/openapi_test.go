// Package openapi checks the HTTP API against its OpenAPI description. It is a module of its own,
// so that `go get dlm/client` does not raise an application's version of kin-openapi.
package openapi

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"dlm/dlmtest"
)

type object = map[string]any

// described is a client that knows the server only from its OpenAPI description, as a generated one
// does. It validates every request and response.
type described struct {
	t      *testing.T
	base   string
	routes map[string]*routers.Route // by operation ID
	unseen map[string]bool           // operation IDs with a success status
}

func describe(t *testing.T, base string) *described {
	resp, err := http.Get(base + "/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	doc, err := openapi3.NewLoader().LoadFromIoReader(resp.Body)
	if err == nil {
		err = doc.Validate(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	for name, s := range doc.Components.Schemas {
		if s.Value.Type.Is("object") {
			s.Value.WithoutAdditionalProperties() // a field that is not described fails the test
		}
		for field, p := range s.Value.Properties {
			if p.Value.Type.Is("integer") && p.Value.Format != "int64" || p.Value.Description == "" {
				t.Errorf("%s.%s has the format %q and the description %q", name, field, p.Value.Format, p.Value.Description)
			}
		}
	}
	d := &described{t, base, map[string]*routers.Route{}, map[string]bool{}}
	for path, item := range doc.Paths.Map() {
		for method, op := range item.Operations() {
			d.routes[op.OperationID] = &routers.Route{Spec: doc, Path: path, PathItem: item, Method: method, Operation: op}
			for status := range op.Responses.Map() {
				if status != "default" {
					d.unseen[op.OperationID+" "+status] = true
				}
			}
		}
	}
	return d
}

// request builds a request, and returns what the description objects to. name fills the path's
// parameter, and may be followed by a query.
func (d *described) request(operation, name string, body object) (*openapi3filter.RequestValidationInput, error) {
	d.t.Helper()
	route := d.routes[operation]
	if route == nil {
		d.t.Fatalf("no operation is called %s", operation)
	}
	name, query, _ := strings.Cut(name, "?")
	in := &openapi3filter.RequestValidationInput{
		Route: route, PathParams: map[string]string{},
		Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc},
	}
	path := route.Path
	if before, rest, ok := strings.Cut(path, "{"); ok {
		param, after, _ := strings.Cut(rest, "}")
		in.PathParams[param], path = name, before+url.PathEscape(name)+after
	}
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body)
	}
	var err error
	if in.Request, err = http.NewRequestWithContext(d.t.Context(), route.Method, d.base+path+"?"+query, bytes.NewReader(text)); err != nil {
		d.t.Fatal(err)
	}
	in.Request.Header.Set("Content-Type", "application/json")
	return in, openapi3filter.ValidateRequest(d.t.Context(), in)
}

func (d *described) call(status int, operation, name string, body object) (answer object) {
	d.t.Helper()
	in, err := d.request(operation, name, body)
	if err != nil {
		d.t.Fatalf("%s: %v", operation, err)
	}
	resp, err := http.DefaultClient.Do(in.Request)
	if err != nil {
		d.t.Fatal(err)
	}
	defer resp.Body.Close()
	delete(d.unseen, operation+" "+resp.Status[:3])
	var text []byte
	if kind := resp.Header.Get("Content-Type"); kind == "text/event-stream" {
		text = firstEvent(d.t, resp.Body)
		var event any
		if err = json.Unmarshal(text, &event); err == nil {
			err = in.Route.Operation.Responses.Status(status).Value.Content[kind].Schema.Value.VisitJSON(event, openapi3.EnableJSONSchema2020())
		}
	} else if text, err = io.ReadAll(resp.Body); err == nil {
		err = openapi3filter.ValidateResponse(d.t.Context(), &openapi3filter.ResponseValidationInput{
			RequestValidationInput: in, Status: resp.StatusCode, Header: resp.Header, Body: io.NopCloser(bytes.NewReader(text)),
			Options: &openapi3filter.Options{IncludeResponseStatus: true},
		})
	}
	if err != nil || resp.StatusCode != status {
		d.t.Fatalf("%s: status %d, want %d: %v\n%s", operation, resp.StatusCode, status, err, text)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&answer) // a file is not JSON
	return answer
}

// firstEvent returns the data of the first server-sent event.
func firstEvent(t *testing.T, stream io.Reader) []byte {
	t.Helper()
	for lines := bufio.NewScanner(stream); lines.Scan(); {
		if data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: ")); ok {
			return data
		}
	}
	t.Fatal("the stream ended without an event")
	return nil
}

func with(a, b object) object {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return all
}

// TestOpenAPI validates the description, and a real response of every operation against it.
func TestOpenAPI(t *testing.T) {
	d := describe(t, "http://"+dlmtest.Start(t).Addr())
	holder := object{"session": d.call(200, "openSession", "", object{"ttl": "1h", "label": "holder"})["session"]}
	held := d.call(200, "acquireLock", "a/b", with(holder, object{"value": "v", "also": []string{"c"}, "hold_limit": 3600}))
	hold := with(holder, object{"token": held["token"]})
	d.call(409, "acquireLock", "a/b", holder)
	d.call(423, "acquireLock", "a/b", object{"wait": 0})
	d.call(200, "acquireLock", "pool", object{"mode": "shared", "permits": 4, "weight": 2, "ttl": 3600})
	opened := d.call(200, "openSession", "", object{"ttl": 3600})
	d.call(202, "acquireLock", "a/b", object{"session": opened["session"], "sequence": opened["sequence"], "wait": "1h", "poll": 0.01})

	d.call(404, "getPool", "ml/gpus", nil)
	d.call(200, "setPool", "ml/gpus", object{"size": 4})
	d.call(200, "getPool", "ml/gpus", nil)
	d.call(200, "disableSlot", "ml/gpus", object{"slot": 0, "why": "fan", "by": "on call"})
	d.call(200, "enableSlot", "ml/gpus", object{"slot": 1})
	d.call(200, "acquireLock", "ml/gpus", object{"mode": "shared", "pool": true, "ttl": 3600})
	d.call(200, "listPools", "?prefix=ml/", nil)
	worker := object{"mode": "shared", "permits": 4, "value": "seen=0", "session": holder["session"]}
	d.call(200, "acquireLock", "orders/members", worker)
	d.call(200, "acquireLock", "orders/partitions", worker)
	d.call(200, "getFleet", "orders", nil)
	d.call(404, "getFleet", "missing", nil)
	d.call(200, "listFleets", "", nil)
	d.call(200, "getOverview", "", nil)
	d.call(200, "getOverview", "?deadlock=true", nil)
	d.call(200, "getSession", "1", nil)
	d.call(409, "removePool", "ml/gpus", object{})
	d.call(200, "removePool", "missing", object{})

	phones := []object{{"name": "pixel", "attributes": object{"os": "android"}}, {"name": "iphone", "number": 2}}
	d.call(200, "applyInventory", "phones", object{"inventory": phones})
	d.call(200, "disableSlot", "phones", object{"names": []string{"iphone"}, "slots": []int{2}})
	d.call(200, "acquireLock", "phones", object{"selector": "os=android", "ttl": 3600})
	d.call(200, "getPool", "phones", nil)
	d.call(200, "applyInventory", "phones", object{"inventory": phones[:1], "prune": true})

	batched := d.call(200, "openSession", "", object{"ttl": 3600})["session"]
	client := object{"client": "0123456789abcdef"}
	mailbox := d.call(200, "sendBatch", "", with(client, object{"requests": []object{
		{"op": "acquire", "session": batched, "sequence": 1, "lock": "a/b", "wait": 0.01},
		{"op": "acquire", "session": batched, "sequence": 2, "lock": "batched", "also": []string{"with"}, "hold_limit": "1h"},
		{"op": "renew", "session": batched, "sequence": 3},
	}}))["mailbox"]
	d.call(200, "pollBatch", "", with(client, object{"mailbox": mailbox, "poll": 60}))

	d.call(200, "renewLock", "a/b", hold)
	d.call(200, "checkToken", "a/b", object{"token": held["token"]})
	d.call(200, "checkToken", "a/b", object{"token": 1})
	d.call(200, "appendFile", "logs/f", with(hold, object{"lock": "a/b", "text": "x"}))
	d.call(200, "readFile", "logs/f?offset=0", nil)
	d.call(404, "readFile", "missing", nil)
	d.call(200, "renewSession", "", holder)
	d.call(200, "revokeLock", "c", object{"why": "enough"})
	d.call(409, "renewSession", "", holder)
	d.call(200, "listHolds", "", object{"session": opened["session"]})
	d.call(200, "getLock", "a/b", nil)
	d.call(200, "getLock", "free", nil)
	d.call(200, "listLocks", "?limit=1", nil)
	for _, operation := range []string{"listLocks", "watchLocks", "listFiles", "listHistory", "listLosses", "getStatus", "listMembers", "getDescription"} {
		d.call(200, operation, "", nil)
	}
	d.call(200, "deleteFile", "logs/f", with(hold, object{"lock": "a/b"}))
	d.call(200, "releaseLock", "a/b", hold)
	d.call(410, "renewLock", "a/b", hold)
	first := d.call(200, "listSessions", "?limit=1", nil)["next"].(json.Number)
	d.call(200, "revokeSession", first.String(), object{})
	d.call(200, "closeSession", "", object{"session": opened["session"]})
	for unseen := range d.unseen {
		t.Errorf("no response was checked for %s", unseen)
	}

	for _, operation := range []string{"renewLock", "releaseLock", "checkToken", "appendFile", "deleteFile", "renewSession", "closeSession"} {
		if _, err := d.request(operation, "a", object{}); err == nil {
			t.Errorf("%s has no required field", operation)
		}
	}
}
