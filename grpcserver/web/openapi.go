package web

import (
	"reflect"
	"strings"
	"sync"
)

// The OpenAPI description is generated from the endpoints table and from the tags of the request and
// response structs: json, doc, and in requests required:"true".

type object = map[string]any

func (h *Handler) describe(*call, *empty) (*object, error) { return new(description()), nil }

const (
	overview = "Locks with leases and fencing tokens. In a request, null is the same as an absent field, and an integer may also be " +
		"sent as a string of digits. A duration is a number of seconds, or a string such as 1m30s. Responses may gain fields."
	aboutTokens    = "An access token from `dlm rights token`. A server with TLS requires a token or a client certificate."
	aboutClusterID = "Cluster ID in hexadecimal. Absent while the server does not know its cluster."
	aboutFileID    = "Identifies the file while it grows. Pass it as id to read on from an offset."
	aboutEvents    = "Server-sent events. The schema describes the data of each event. If the request accepts text/event-stream and " +
		"the server is unavailable, the stream ends without an event: reconnect."
)

// description returns the OpenAPI 3.1 document.
var description = sync.OnceValue(func() object {
	paths, named := map[string]object{}, schemas{}
	for _, e := range endpoints {
		if paths[e.path] == nil {
			paths[e.path] = object{}
		}
		paths[e.path][strings.ToLower(e.method)] = e.describe(named)
	}
	return object{
		"openapi":  "3.1.0",
		"info":     object{"title": "Distributed lock manager", "version": "1", "description": overview},
		"paths":    paths,
		"security": []object{{"accessToken": []string{}}, {}}, // the empty one: a certificate, or no TLS
		"components": object{
			"schemas":         named,
			"headers":         object{"ClusterID": object{"description": aboutClusterID, "schema": object{"type": "string"}}},
			"securitySchemes": object{"accessToken": object{"type": "http", "scheme": "bearer", "description": aboutTokens}},
		},
	}
})

func (e *endpoint) describe(named schemas) object {
	d := object{"operationId": e.operation, "summary": e.does, "responses": e.responses(named)}
	if params := e.parameters(named); len(params) > 0 {
		d["parameters"] = params
	}
	if e.method == post {
		d["requestBody"] = object{"required": true, "content": object{"application/json": object{"schema": named.of(e.in, false)}}}
	}
	return d
}

func (e *endpoint) parameters(named schemas) (params []object) {
	if _, rest, ok := strings.Cut(e.path, "{"); ok {
		name, _, _ := strings.Cut(rest, "}")
		params = append(params, object{"name": name, "in": "path", "required": true, "schema": object{"type": "string"}})
	}
	if e.method == get {
		for _, f := range fields(e.in) {
			params = append(params, object{"name": nameOf(f), "in": "query", "description": f.Tag.Get("doc"), "schema": named.of(f.Type, false)})
		}
	}
	if e.path == watchPath {
		params = append(params, object{
			"name": "Last-Event-ID", "in": "header", "schema": object{"type": "string"},
			"description": "ID of the last event received, to resume after it.",
		})
	}
	return params
}

func (e *endpoint) responses(named schemas) object {
	all := object{"default": response("Error", "application/json", named.of(reflect.TypeFor[failure](), true))}
	switch out := reflect.New(e.out).Interface().(type) {
	case *watching:
		all["200"] = response(aboutEvents, eventStream, named.of(reflect.TypeFor[watchEvent](), true))
	case responder:
		all["200"] = response("Success", out.contentType(), object{"type": "string", "format": "binary"})
		all["200"].(object)["headers"].(object)[fileIDHeader] = object{"description": aboutFileID, "schema": object{"type": "string"}}
	default:
		all["200"] = response("Success", "application/json", named.of(e.out, true))
	}
	if e.in == reflect.TypeFor[acquireIn]() {
		all["202"] = response("Still waiting after poll. Send the request again.", "application/json", named.of(reflect.TypeFor[queuedOut](), true))
	}
	if e.operation == "renewSession" {
		all["409"] = response("Renewed, but with lost locks.", "application/json", named.of(reflect.TypeFor[lostLocks](), true))
	}
	return all
}

func response(about, contentType string, schema object) object {
	return object{
		"description": about,
		"headers":     object{"Dlm-Cluster-Id": object{"$ref": "#/components/headers/ClusterID"}},
		"content":     object{contentType: object{"schema": schema}},
	}
}

// schemas holds the schemas of structs by name. Generators make one type for each.
type schemas map[string]object

// of returns the schema of a type in a request or a response, and records the structs in it.
func (named schemas) of(t reflect.Type, inResponse bool) object {
	switch t {
	case reflect.TypeFor[span]():
		named["Duration"] = object{"type": []string{"number", "string"}, "description": "A number of seconds, or a string such as 1m30s."}
		return reference("Duration")
	case reflect.TypeFor[attributes](), reflect.TypeFor[attributesIn]():
		return object{"type": "object", "additionalProperties": object{"type": "string"}}
	case reflect.TypeFor[mode]():
		return object{"type": "string", "enum": []string{"exclusive", "shared"}}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return named.of(t.Elem(), inResponse)
	case reflect.Slice:
		return object{"type": "array", "items": named.of(t.Elem(), inResponse)}
	case reflect.Struct:
		if schema, known := named[schemaName(t)]; !known || schema != nil {
			named[schemaName(t)] = nil // marks a type in progress, which may contain itself
			named[schemaName(t)] = named.ofStruct(t, inResponse)
		}
		return reference(schemaName(t))
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float64: // without a format, generators choose 32 bits
		return object{"type": "number", "format": "double"}
	case reflect.Int64, reflect.Uint64: // uint64 is not a format that all generators know
		return object{"type": "integer", "format": "int64"}
	case reflect.Map:
		return object{"type": "object"}
	case reflect.String:
		return object{"type": "string"}
	}
	panic("web: no OpenAPI schema for " + t.String())
}

func (named schemas) ofStruct(t reflect.Type, inResponse bool) object {
	properties, required := object{}, []string{}
	for _, f := range fields(t) {
		p := named.of(f.Type, inResponse)
		p["description"] = f.Tag.Get("doc")
		properties[nameOf(f)] = p
		if f.Tag.Get("required") == "true" || inResponse && !strings.Contains(f.Tag.Get("json"), ",omit") {
			required = append(required, nameOf(f))
		}
	}
	s := object{"type": "object", "properties": properties}
	if len(required) > 0 {
		s["required"] = required
	}
	return s
}

func reference(name string) object { return object{"$ref": "#/components/schemas/" + name} }

// schemaName turns acquireIn into AcquireRequest, heldOut into HeldResult, and party into Party.
// Generators reserve the suffix Response for their own types.
func schemaName(t reflect.Type) string {
	name := strings.ToUpper(t.Name()[:1]) + t.Name()[1:]
	if stem, ok := strings.CutSuffix(name, "In"); ok {
		return stem + "Request"
	}
	if stem, ok := strings.CutSuffix(name, "Out"); ok {
		return stem + "Result"
	}
	return name
}

// fields returns the fields of a struct that appear in JSON.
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
