package web

import (
	"net/http"
	"reflect"
	"strings"
	"sync"
)

// endpoint is one request that can be made.
type endpoint struct {
	method, path string
	does         string
	in, out      reflect.Type
	serve        func(*Handler, *call) (any, error)
}

func at[In, Out any](method, path, does string, f func(*Handler, *call, *In) (*Out, error)) endpoint {
	return endpoint{method, path, does, reflect.TypeFor[In](), reflect.TypeFor[Out](), func(h *Handler, c *call) (any, error) {
		in := new(In)
		if err := c.read(in); err != nil {
			return nil, err
		}
		return f(h, c, in)
	}}
}

const (
	get  = http.MethodGet
	post = http.MethodPost
)

// endpoints are in the order in which a path is compared with them: the name of a lock may have slashes.
var endpoints []endpoint

func init() { // the description of all is one of them
	endpoints = []endpoint{
		at(post, "/v1/locks/{lock}/acquire", "Acquire a lock, waiting for it if necessary", (*Handler).acquire),
		at(post, "/v1/locks/{lock}/renew", "Renew a lock's lease, or learn why the lock was lost", (*Handler).renewLock),
		at(post, "/v1/locks/{lock}/release", "Release a lock", (*Handler).release),
		at(post, "/v1/locks/{lock}/check", "Check whether a fencing token is current", (*Handler).check),
		at(post, "/v1/locks/{lock}/revoke", "Revoke a lock from its holders", (*Handler).revoke),
		at(get, "/v1/locks/{lock}", "Get a lock's holders and waiters", (*Handler).lock),
		at(get, "/v1/locks", "List locks", (*Handler).locks),
		at(get, "/v1/watch", "Watch locks for changes, as server-sent events", (*Handler).watch),
		at(post, "/v1/sessions", "Open a session that can hold several locks", (*Handler).openSession),
		at(post, "/v1/sessions/renew", "Renew a session and all of its locks", (*Handler).renewSession),
		at(post, "/v1/sessions/close", "Close a session and release all of its locks", (*Handler).closeSession),
		at(post, "/v1/sessions/{id}/revoke", "Revoke a session and all of its locks", (*Handler).revokeSession),
		at(get, "/v1/sessions", "List sessions", (*Handler).sessions),
		at(post, "/v1/files/{file}/append", "Append to a file under a lock", (*Handler).append),
		at(post, "/v1/files/{file}/delete", "Delete a file under its lock", (*Handler).deleteFile),
		at(get, "/v1/losses", "List recently lost locks, with reasons", (*Handler).losses),
		at(get, "/v1/files/{file}", "Read a file", (*Handler).readFile),
		at(get, "/v1/files", "List files", (*Handler).files),
		at(get, "/v1/status", "Get the server's status and table sizes", (*Handler).status),
		at(get, "/v1/members", "List the cluster's members", (*Handler).members),
		at(get, "/openapi.json", "Get this OpenAPI description", (*Handler).describe),
	}
}

type object = map[string]any

func (h *Handler) describe(*call, *empty) (*object, error) { return new(description()), nil }

// description is what OpenAPI 3.1 has to say of the endpoints.
var description = sync.OnceValue(func() object {
	paths := map[string]object{}
	for _, e := range endpoints {
		if paths[e.path] == nil {
			paths[e.path] = object{}
		}
		paths[e.path][strings.ToLower(e.method)] = e.describe()
	}
	return object{
		"openapi": "3.1.0",
		"info":    object{"title": "Distributed lock manager", "version": "1", "description": "A duration is a number of seconds, or a string such as 1m30s."},
		"paths":   paths,
	}
})

func (e *endpoint) describe() object {
	params := []object{}
	if _, rest, ok := strings.Cut(e.path, "{"); ok {
		name, _, _ := strings.Cut(rest, "}")
		params = append(params, object{"name": name, "in": "path", "required": true, "schema": object{"type": "string"}})
	}
	d := object{"summary": e.does, "responses": object{
		"200":     object{"description": "Success", "content": e.content()},
		"default": object{"description": "Error", "content": inJSON(reflect.TypeFor[failure](), true)},
	}}
	if e.method == get {
		for _, f := range fields(e.in) {
			s := schema(f.Type, false)
			params = append(params, object{"name": nameOf(f), "in": "query", "description": f.Tag.Get("doc"), "schema": s})
		}
	} else {
		d["requestBody"] = object{"required": true, "content": inJSON(e.in, false)}
	}
	if len(params) > 0 {
		d["parameters"] = params
	}
	return d
}

func (e *endpoint) content() object {
	if r, ok := reflect.New(e.out).Interface().(responder); ok {
		return object{r.contentType(): object{}}
	}
	return inJSON(e.out, true)
}

func inJSON(t reflect.Type, answer bool) object {
	return object{"application/json": object{"schema": schema(t, answer)}}
}

// fields are those of a struct that JSON has.
func fields(t reflect.Type) (all []reflect.StructField) {
	for _, f := range reflect.VisibleFields(t) {
		if f.Tag.Get("json") != "" {
			all = append(all, f)
		}
	}
	return all
}

func nameOf(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

// schema describes a type. An answer has all fields that are not said to be absent at times.
func schema(t reflect.Type, answer bool) object {
	switch t {
	case reflect.TypeFor[span]():
		return object{"type": []string{"number", "string"}}
	case reflect.TypeFor[number]():
		return object{"type": []string{"integer", "string"}}
	case reflect.TypeFor[mode]():
		return object{"type": "string", "enum": []string{"exclusive", "shared"}}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return schema(t.Elem(), answer)
	case reflect.Slice:
		return object{"type": "array", "items": schema(t.Elem(), answer)}
	case reflect.Struct:
		properties, required := object{}, []string{}
		for _, f := range fields(t) {
			p := schema(f.Type, answer)
			p["description"] = f.Tag.Get("doc")
			properties[nameOf(f)] = p
			if answer && !strings.Contains(f.Tag.Get("json"), "omitempty") {
				required = append(required, nameOf(f))
			}
		}
		s := object{"type": "object", "properties": properties}
		if len(required) > 0 {
			s["required"] = required
		}
		return s
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float64:
		return object{"type": "number"}
	case reflect.Int64, reflect.Uint64:
		return object{"type": "integer"}
	case reflect.Map:
		return object{"type": "object"}
	}
	return object{"type": "string"}
}
