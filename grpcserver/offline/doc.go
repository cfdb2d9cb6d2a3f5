// Package offline does what needs no running server: it verifies backups, backs up, restores and
// recovers data directories, and checks texts of permissions.
//
// It is separate from grpcserver so that the dlm command does not link the server. Initializing the
// server's libraries would slow down every run of 'dlm lock'.
package offline
