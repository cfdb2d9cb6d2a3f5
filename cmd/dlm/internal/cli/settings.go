package cli

import (
	"errors"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/pflag"

	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/config"
)

// This file merges the connection settings (see package config), and exports them as environment
// variables for later commands.

// sources are what the settings are merged from.
type sources struct {
	flags *pflag.FlagSet
	env   map[string]string // as dlm received it, before Resolve changed it
	files func() []config.File
}

func newSources(flags *pflag.FlagSet) sources {
	env := map[string]string{}
	for _, v := range os.Environ() {
		name, _, _ := strings.Cut(v, "=")
		env[name] = os.Getenv(name)
	}
	if path, named := env[config.FileVariable]; named {
		env[config.FileVariable] = absolute(path)
	}
	return sources{flags, env, sync.OnceValue(func() []config.File { return readFiles(env) })}
}

func readFiles(env map[string]string) (files []config.File) {
	_, named := env[config.FileVariable]
	r := config.Reader{Home: homeDirectory(), Required: named, CheckServer: checkServer}
	if runtime.GOOS == "windows" && !named {
		r.Unprotected = absolute(config.MachineFile) // \etc\dlm on the current drive
	}
	for _, path := range config.Paths(env, r.Home) {
		files = append(files, r.Read(absolute(path)))
	}
	return files
}

// homeDirectory also works without HOME, as in a systemd service.
func homeDirectory() string {
	if home, err := os.UserHomeDir(); err == nil {
		return home
	}
	if me, err := user.Current(); err == nil {
		return me.HomeDir
	}
	return ""
}

// absolute makes a path survive a command's change of directory. An empty path stays empty.
func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil && path != "" {
		return whole
	}
	return path
}

func (s sources) merge() (config.Settings, error) {
	in := config.Input{Flags: map[config.Key]string{}, Env: s.env, Files: s.files}
	for _, k := range config.Keys {
		if f := s.flags.Lookup(string(k)); f.Changed {
			in.Flags[k] = f.Value.String()
		}
	}
	settings, err := config.Merge(in)
	if err != nil {
		return settings, err
	}
	for _, k := range config.CredentialFiles {
		if v, ok := settings.Values[k]; ok {
			v.Text = absolute(v.Text)
			settings.Values[k] = v
		}
	}
	return settings, settings.CheckPaths()
}

// Resolve completes the settings once the flags are parsed, and copies them to the environment for the
// command under a lock and for the watchdog process of `dlm lock`. Only a command that connects reports
// a mistake in the settings.
func (g *Globals) Resolve() {
	settings, err := g.sources.merge()
	if err != nil {
		g.Server, g.Credentials.err = "", exit.Usagef("%w", err)
		return
	}
	g.settings, g.Server, g.Credentials.err = settings, settings.Values[config.Server].Text, nil
	g.Credentials.set(settings)
	g.setEnvironment()
}

func (g *Globals) setEnvironment() {
	for _, v := range g.environment() {
		switch {
		case v.Name == config.Server.Variable(): // enclosing.Hold.Environment sets DLM_SERVER
		case v.Value == os.Getenv(v.Name):
		case v.Value == "":
			_ = os.Unsetenv(v.Name)
		default:
			_ = os.Setenv(v.Name, v.Value)
		}
	}
}

func (g *Globals) environment() []config.Variable {
	all := g.settings.Environment()
	if path := g.sources.env[config.FileVariable]; path != "" {
		all = append(all, config.Variable{Name: config.FileVariable, Value: path})
	}
	return all
}

// ConnectionVariables returns the changes to the caller's environment with which its next command
// reaches the same servers with the same credentials.
func (g *Globals) ConnectionVariables() []config.Variable {
	all := g.environment()
	if !g.needsRecord() { // the exported flags become the caller's own variables
		all[slices.IndexFunc(all, config.Variable.IsRecord)].Value = ""
	}
	return slices.DeleteFunc(all, func(v config.Variable) bool { return !g.mustExport(v) })
}

// needsRecord reports whether the next command needs DLM_INHERITED_CLUSTER, which records the servers
// that the credentials belong to. That record keeps dlm from sending them to other servers.
func (g *Globals) needsRecord() bool {
	values := g.settings.Values
	return g.UsesCluster() || values[config.TokenFile].Text != "" || values[config.Audience].Text != ""
}

// mustExport reports whether --export prints a variable. It omits those that the caller has set itself.
// But if a configured cluster is in use, it prints them all, because the output may be saved for another
// shell, whose variables differ.
func (g *Globals) mustExport(v config.Variable) bool {
	if g.namesJobTokenFile(v) {
		return false
	}
	for k, value := range g.settings.Values {
		if k != config.Name && k.Variable() == v.Name && value.Source == "--"+string(k) {
			return true
		}
	}
	if v.Value == "" {
		return g.sources.env[v.Name] != ""
	}
	return g.UsesCluster() || v.IsRecord()
}

// namesJobTokenFile reports whether a variable would only repeat where the enclosing `dlm lock` keeps its
// token. That file ends with its job, and the output of --export may be saved for a later job.
func (g *Globals) namesJobTokenFile(v config.Variable) bool {
	if g.settings.JobTokenFile == "" {
		return false
	}
	return v.Name == config.TokenFile.Variable() || v.IsRecord() && v.Value == g.sources.env[v.Name]
}

// ClusterVariables returns the changes to the caller's environment that replace its addresses and
// credentials by those of the chosen cluster.
func (g *Globals) ClusterVariables() (all []config.Variable, err error) {
	settings, err := g.chosenSettings()
	if err != nil {
		return nil, err
	}
	for _, v := range settings.Environment() {
		if !v.Chooses() {
			all = append(all, v)
		} else if _, set := g.sources.env[v.Name]; set {
			all = append(all, config.Variable{Name: v.Name})
		}
	}
	var credentials Credentials
	credentials.set(settings)
	return all, credentials.err
}

// chosenSettings returns the settings in force if DLM_SERVER chooses the servers, and otherwise those of
// the named or default cluster.
func (g *Globals) chosenSettings() (config.Settings, error) {
	if g.chosenByAddress() {
		return g.sources.merge()
	}
	choice, only := config.Name.Variable(), g.sources
	only.env = map[string]string{}
	if g.UsesCluster() {
		only.env[choice] = g.settings.Values[config.Name].Text
	} else if name, named := g.sources.env[choice]; named {
		only.env[choice] = name
	}
	settings, err := only.merge()
	if err != nil {
		return settings, err
	}
	if settings.Values[config.Name].Text == "" {
		text := "no cluster is chosen; name one"
		for _, f := range g.sources.files() {
			text += "\n  " + f.Summary()
		}
		return settings, errors.New(text)
	}
	return settings, nil
}

func (g *Globals) chosenByAddress() bool {
	_, named := g.sources.env[config.Name.Variable()]
	if named || g.sources.flags.Changed(string(config.Name)) || g.sources.env[config.Server.Variable()] == "" {
		return false
	}
	return g.UsesCluster() || !g.requiresName()
}

// requiresName reports whether the files define clusters, but no default. Scripts then rely on the
// failure of `dlm env $NAME` if NAME is empty.
func (g *Globals) requiresName() bool {
	hasDefault := func(f config.File) bool { return f.Default.Text != "" }
	return len(g.ClusterNames()) > 0 && !slices.ContainsFunc(g.sources.files(), hasDefault)
}

// UsesCluster reports whether a cluster from a configuration file has supplied settings.
func (g *Globals) UsesCluster() bool { return g.settings.Values[config.Name].Text != "" }

// ClusterNames returns the names that --cluster accepts.
func (g *Globals) ClusterNames() (names []string) {
	for _, f := range g.sources.files() {
		names = slices.AppendSeq(names, maps.Keys(f.Clusters))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
