//go:build !unix

package lasttoken

// isPrivate cannot tell who has access on this system, so no token is copied.
func isPrivate(string) bool { return false }
