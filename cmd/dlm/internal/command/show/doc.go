// Package show implements the commands that show the state of a cluster: locks, history, sessions
// and status.
package show
