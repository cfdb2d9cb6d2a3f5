package web

import (
	"net/http"
	"reflect"
	"strings"
)

// endpoint describes one route of the HTTP API.
type endpoint struct {
	operation    string // names the method in generated clients, so it must not change
	method, path string
	does         string // a summary, for the OpenAPI description
	in, out      reflect.Type
	serve        func(*Handler, *call) (any, error)

	named         bool   // the path has a name in it
	before, after string // what surrounds that name
}

// at makes an endpoint that decodes its request into an In, and passes that to f.
func at[In, Out any](operation, method, path, does string, f func(*Handler, *call, *In) (*Out, error)) endpoint {
	e := endpoint{operation: operation, method: method, path: path, does: does, in: reflect.TypeFor[In](), out: reflect.TypeFor[Out]()}
	e.before, e.after, e.named = strings.Cut(path, "{")
	_, e.after, _ = strings.Cut(e.after, "}")
	e.serve = func(h *Handler, c *call) (any, error) {
		in := new(In)
		if err := c.read(h.Budgets, in); err != nil {
			return nil, err
		}
		return f(h, c, in)
	}
	return e
}

const (
	get  = http.MethodGet
	post = http.MethodPost
)

// endpoints lists the routes in the order in which they are matched. The order matters because lock
// names may contain slashes.
var endpoints []endpoint

func init() { // avoids an initialization cycle: /openapi.json describes the endpoints
	endpoints = []endpoint{
		at("acquireLock", post, "/v1/locks/{lock}/acquire", "Acquire a lock, waiting for it if necessary", (*Handler).acquire),
		at("renewLock", post, "/v1/locks/{lock}/renew", "Renew a lock's lease, or learn why the lock was lost", (*Handler).renewLock),
		at("releaseLock", post, "/v1/locks/{lock}/release", "Release a lock", (*Handler).release),
		at("checkToken", post, "/v1/locks/{lock}/check", "Check whether a fencing token is current", (*Handler).check),
		at("revokeLock", post, "/v1/locks/{lock}/revoke", "Revoke a lock from its holders", (*Handler).revoke),
		at("getLock", get, "/v1/locks/{lock}", "Get a lock's holders and waiters", (*Handler).lock),
		at("listLocks", get, "/v1/locks", "List locks", (*Handler).locks),
		at("watchLocks", get, watchPath, "Watch locks for changes, as server-sent events", (*Handler).watch),
		at("setPool", post, "/v1/pools/{pool}/set", "Define a pool, or change its size", (*Handler).setPool),
		at("applyInventory", post, "/v1/pools/{pool}/apply", "Define a pool of named slots, or replace its inventory", (*Handler).applyInventory),
		at("disableSlot", post, "/v1/pools/{pool}/disable", "Add a reason to slots, which takes them out of service; their holders keep them", (*Handler).disableSlot),
		at("enableSlot", post, "/v1/pools/{pool}/enable", "Remove reasons from slots; those without one return to service", (*Handler).enableSlot),
		at("removePool", post, "/v1/pools/{pool}/remove", "Remove a pool that is not in use", (*Handler).removePool),
		at("getPool", get, "/v1/pools/{pool}", "Get a pool's size, use, disabled slots and inventory", (*Handler).pool),
		at("listPools", get, "/v1/pools", "List pools", (*Handler).pools),
		at("getFleet", get, "/v1/fleets/{fleet}", "Get a fleet's workers and partitions, and their health", (*Handler).fleet),
		at("listFleets", get, "/v1/fleets", "List fleets", (*Handler).fleets),
		at("openSession", post, "/v1/sessions", "Open a session that can hold several locks", (*Handler).openSession),
		at("renewSession", post, "/v1/sessions/renew", "Renew a session and all of its locks", (*Handler).renewSession),
		at("listHolds", post, "/v1/sessions/holds", "List your session's holds with their hold limits", (*Handler).holds),
		at("closeSession", post, "/v1/sessions/close", "Close a session and release all of its locks", (*Handler).closeSession),
		at("revokeSession", post, "/v1/sessions/{id}/revoke", "Revoke a session and all of its locks", (*Handler).revokeSession),
		at("sendBatch", post, "/v1/batch", "Send many requests of many sessions at once", (*Handler).batch),
		at("pollBatch", post, "/v1/batch/poll", "Wait for the results of a client's queued acquires", (*Handler).poll),
		at("listSessions", get, "/v1/sessions", "List sessions", (*Handler).sessions),
		at("getSession", get, "/v1/sessions/{id}/locks", "Get a session's holds and waits", (*Handler).sessionLocks),
		at("appendFile", post, "/v1/files/{file}/append", "Append to a file under a lock", (*Handler).append),
		at("deleteFile", post, "/v1/files/{file}/delete", "Delete a file under its lock", (*Handler).deleteFile),
		at("listHistory", get, "/v1/history", "List past holds, and why they ended", (*Handler).history),
		at("listLosses", get, "/v1/losses", "List recently lost locks, with reasons", (*Handler).losses),
		at("readFile", get, "/v1/files/{file}", "Read a file", (*Handler).readFile),
		at("listFiles", get, "/v1/files", "List files", (*Handler).files),
		at("getOverview", get, "/v1/overview", "Get the longest waits and queues, stuck holds, full pools and latest losses", (*Handler).overview),
		at("getStatus", get, "/v1/status", "Get the server's status and table sizes", (*Handler).status),
		at("listMembers", get, "/v1/members", "List the cluster's members", (*Handler).members),
		at("getDescription", get, "/openapi.json", "Get this OpenAPI description", (*Handler).describe),
	}
}
