package cli

import (
	"slices"
	"strconv"
	"strings"

	"dlm/cmd/internal/human"
)

// This file builds the commands that dlm's messages suggest. People may run such a command late, twice,
// or in another shell. So these commands name a hold by its token, which no later hold has, and take
// nothing from the environment.

// RevokeCommand returns the command that revokes one hold.
func RevokeCommand(lock string, token uint64, flags ...string) string {
	return holdCommand("revoke", lock, token, flags...)
}

// ReleaseCommand returns the command that releases one hold of a script.
func ReleaseCommand(lock string, token, session uint64) string {
	return holdCommand("release", lock, token, "--session", strconv.FormatUint(session, 10))
}

func holdCommand(verb, lock string, token uint64, flags ...string) string {
	flags = append([]string{"--token", strconv.FormatUint(token, 10)}, flags...)
	args := slices.Concat([]string{verb, lock}, flags)
	if strings.HasPrefix(lock, "-") {
		args = slices.Concat([]string{verb}, flags, []string{"--", lock})
	}
	return human.Inert(CommandLine(args...))
}
