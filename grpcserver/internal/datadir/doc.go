// Package datadir locks, creates, opens and restores a server's data directory.
//
// It chooses the IDs of new clusters and members, and the first token. It uses no network: whether a
// directory may serve is for package startup to find out.
package datadir
