// Package serverprobe contacts each address in --server separately, for when the cluster does not serve.
package serverprobe
