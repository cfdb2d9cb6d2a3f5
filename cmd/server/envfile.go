package main

import (
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"unicode"
)

// systemd removes quotes, carriage returns and a byte order mark when it reads an environment file.
// Container runtimes and shells pass some of them on. The server would then look for its data in
// another directory, find none, and bootstrap a second cluster, so it refuses such settings.

// invisible reports whether a character is one that an editor does not show.
func invisible(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) || r == '\ufeff' }

// leftover names the syntax of an environment file or a shell that a value still contains, and
// returns the value without it. It returns no name if the value is clean.
func leftover(value string) (what, clean string) {
	clean = strings.TrimFunc(value, invisible)
	switch {
	case strings.Contains(value, "\r"):
		what = "a carriage return (save the file with Unix line endings)"
	case clean != value:
		what = "white space at its start or end"
	}
	if before, _, found := strings.Cut(clean, " #"); found {
		what, clean = "a comment (put it on a line of its own)", strings.TrimSpace(before)
	}
	if unquoted := strings.Trim(clean, `"'“”‘’`); unquoted != clean {
		what, clean = "literal quotes", unquoted
	}
	if what == "" && (strings.HasPrefix(clean, "~/") || strings.HasPrefix(clean, "$") || strings.Contains(clean, "${")) {
		what, clean = "a ~ or $ that no shell has expanded", ""
	}
	return what, clean
}

// checkDataPath refuses a data directory whose name still contains such syntax (see leftover). It
// accepts one that already exists under exactly that name, unless the intended directory exists too.
func checkDataPath(path string) error {
	what, clean := leftover(path)
	if what == "" || exists(path) && !exists(clean) {
		return nil
	}
	return fmt.Errorf("%w: the data directory %q (--data, %s) contains %s; a server that started there would create a second cluster",
		errUsage, path, envName("data"), what)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// checkVariable refuses leftover syntax in a flag's variable, unless the value is an existing path. It
// skips --data, which checkDataPath covers, and --name, which is free text.
func checkVariable(flag, value string) error {
	if flag == "peer-secret" {
		if err := checkSecretPath(value); err != nil {
			return err
		}
	}
	if what, _ := leftover(value); what != "" && flag != "data" && flag != "name" && !exists(value) {
		return fmt.Errorf("%w: variable %s: %q contains %s", errUsage, envName(flag), value, what)
	}
	return nil
}

// checkVariableNames refuses a DLM_SERVER_ variable that would be ignored because its name has invisible
// characters or "export " around it.
func checkVariableNames(env environment) error {
	for _, name := range slices.Sorted(maps.Keys(env)) {
		clean := strings.TrimFunc(strings.TrimPrefix(strings.TrimFunc(name, invisible), "export "), invisible)
		if clean != name && strings.HasPrefix(clean, envPrefix) {
			return fmt.Errorf("%w: the variable %+q is meant to be %s: remove the byte order mark, 'export' or white space from the environment file", errUsage, name, clean)
		}
	}
	return nil
}

// warnOfName reports leftovers in the server's name. Refusing them would stop a working server at its
// upgrade, and removing them would change the name by which the cluster recognizes a server that
// replaces this one.
func warnOfName(name string, logger *slog.Logger) {
	if what, _ := leftover(name); what != "" {
		logger.Warn("the server's name (--name, "+envName("name")+") seems to contain "+what+
			"; commands find the member only by this exact name, or by its ID or address", "name", name)
	}
}
