// Package origin reports the version of a program and its commit, however it was built.
package origin

import (
	_ "embed"
	"runtime/debug"
	"strings"
)

// number is the version of the whole product. A test in test/install lists the files that repeat it.
//
//go:embed VERSION
var number string

// archived is filled in by `git archive` (see .gitattributes), and a placeholder in a clone.
//
//go:embed commit
var archived string

// Version returns the version number, with the commit as build metadata if it is known: 1.2.3+1a2b3c4.
// The argument is the commit that `make` passed to the linker, or "dev" or "unknown".
func Version(linked string) string {
	version := strings.TrimSpace(number)
	source := commit(linked)
	if source == "" || source == "v"+version {
		return version
	}
	return version + "+" + source
}

// commit returns linked, the value that `make` passed to the linker, unless that is a placeholder.
// Otherwise it returns the module's version or commit as the go command recorded it, or the commit that
// the sources were archived from, or "".
func commit(linked string) string {
	if linked != "dev" && linked != "unknown" {
		return linked
	}
	info, _ := debug.ReadBuildInfo()
	if v := recorded(info); v != "" {
		return v
	}
	if v := strings.TrimSpace(archived); !strings.HasPrefix(v, "$") {
		return v
	}
	return ""
}

// recorded returns the commit or else the module version from the build information, or "" if that has
// neither.
func recorded(info *debug.BuildInfo) string {
	if info == nil {
		return ""
	}
	commit, dirty := "", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value[:min(7, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "-dirty"
		}
	}
	if commit != "" {
		return commit + dirty
	}
	m := &info.Main
	if m.Replace != nil { // `go install dlm/cmd/dlm` in a module that says where dlm is
		m = m.Replace
	}
	if m.Version == "(devel)" {
		return ""
	}
	return m.Version
}
