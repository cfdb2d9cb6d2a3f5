// Package access implements the commands for authentication and permissions: certs and rights.
package access
