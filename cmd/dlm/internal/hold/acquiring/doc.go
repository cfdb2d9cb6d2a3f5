// Package acquiring acquires locks as the flags say: it opens the session, waits, and shows why the
// wait takes long.
package acquiring
