// Package explain words errors for users: what happened, and what to do next.
package explain
