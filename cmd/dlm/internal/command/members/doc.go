// Package members implements the commands that list and change the members of a running cluster,
// including those of the Helm chart's hooks.
package members
