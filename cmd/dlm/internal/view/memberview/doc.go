// Package memberview describes the members of a cluster, and says what an operator should do next.
package memberview
