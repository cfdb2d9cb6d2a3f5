// Package cmdline parses and validates flag values, arguments and environment variables.
package cmdline
