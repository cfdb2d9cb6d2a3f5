// Package enclosing lets a command use the hold of the `dlm lock` that it runs under. It has both
// ends of the control socket, and the variables that name it.
package enclosing
