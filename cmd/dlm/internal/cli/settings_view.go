package cli

import (
	"slices"
	"strings"

	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/config"
	"dlm/cmd/internal/human"
	"dlm/internal/jobtoken"
)

// Setting is a connection setting as printed.
type Setting struct {
	Name   string `json:"name" doc:"the name of its flag"`
	Value  string `json:"value" doc:"a cluster's name, addresses, a path or an audience"`
	Source string `json:"source" doc:"a flag, a variable, FILE:LINE, \"the default\", or \"an earlier dlm\" that passed on its cluster"`
}

// Settings returns the settings that are in use.
func (g *Globals) Settings() (all []Setting) {
	for _, k := range config.Keys {
		if v := g.settings.Values[k]; v.Text != "" {
			all = append(all, Setting{string(k), v.Text, v.Source})
		}
	}
	return all
}

// DescribeSettings says in one line where the settings came from. It shows no paths of credentials,
// because a user may have given a secret instead of a path.
func DescribeSettings(all []Setting) string {
	var parts, names []string
	for i, s := range all {
		if s.Name == string(config.Name) {
			s.Name += " " + s.Value
		}
		names = append(names, s.Name)
		if i+1 == len(all) || withoutLine(all[i+1].Source) != withoutLine(s.Source) {
			parts = append(parts, strings.Join(names, ", ")+" from "+withoutLine(s.Source))
			names = nil
		}
	}
	return human.Inert(strings.Join(parts, "; "))
}

func withoutLine(source string) string {
	return strings.TrimSuffix(strings.TrimRight(source, "0123456789"), ":")
}

// SettingsNote says where the settings came from, after a failure that they may have caused. It is empty
// for a user without configuration files, unless dlm has held back an inherited access token from
// servers that must not get it.
func (g *Globals) SettingsNote(code int) string {
	if code != exit.Unreachable && code != exit.Refused || g.settings.Values == nil {
		return ""
	}
	note := "Settings: " + DescribeSettings(g.Settings()) + "."
	switch {
	case g.settings.TokenWithheld && code == exit.Refused:
		return note + " Note that " + jobtoken.Withheld("--token-file") + "."
	case g.settings.AudienceWithheld && code == exit.Refused:
		return note + " Note that the inherited audience was not used, because the client uses neither the " +
			"inherited addresses nor the inherited CA; to use it, name it with --audience."
	case g.UsesCluster():
		return note
	case g.settings.Withheld:
		return note + " The chosen cluster does not list this address, so its credentials were not used."
	case slices.ContainsFunc(g.sources.files(), config.File.MayMatter):
		note += " No cluster was chosen with --cluster or by default:"
		for _, f := range g.sources.files() {
			note += "\n  " + human.Inert(f.Summary())
		}
		return note
	}
	return ""
}
