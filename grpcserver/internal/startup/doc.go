// Package startup carries out the decisions of package admission for one server.
//
// [Starter.Open] finds the cluster of an empty data directory, checks an existing one against the other
// servers, and sets a fenced one aside if the server may rejoin. It returns only a directory that may
// serve. Afterwards the Starter judges every other server that this one exchanges hellos with, and
// aborts the [Loop] if one reveals a conflict. A fence is the decision that a directory must not serve.
// It is stored in the directory before the server reports it.
package startup
