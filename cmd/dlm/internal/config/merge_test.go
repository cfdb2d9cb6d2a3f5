package config

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

var (
	drawnNames   = rapid.SampledFrom([]string{"prod", "test"})
	drawnServers = rapid.SampledFrom([]string{"a:1", "b:1", "a:1,b:1", "b:1,c:1", "c:1"})
)

func sometimes(t *rapid.T, label string) bool { return rapid.IntRange(0, 2).Draw(t, label) == 2 }

// drawFiles draws two files. The path of each credential starts with its cluster's addresses and an @.
func drawFiles(t *rapid.T) (files []File) {
	for _, path := range []string{"user", "machine"} {
		f := File{Path: path, Clusters: map[string]Values{}}
		switch rapid.IntRange(0, 7).Draw(t, path) {
		case 6:
			f.Absent = errors.New("absent")
		case 7:
			f.Err = errors.New("broken")
		default:
			if rapid.Bool().Draw(t, "has a default") {
				f.Default = Value{Text: drawnNames.Draw(t, "default"), Source: path}
			}
			for _, name := range rapid.SliceOfN(drawnNames, 1, 3).Draw(t, "names") {
				server := drawnServers.Draw(t, "server")
				f.Clusters[name] = Values{Server: {Text: server, Source: path}}
				for _, k := range Credentials {
					if !sometimes(t, "lacks "+string(k)) {
						f.Clusters[name][k] = Value{Text: server + "@" + path + name + string(k), Source: path}
					}
				}
			}
		}
		files = append(files, f)
	}
	return files
}

// drawGiven draws flags or variables.
func drawGiven(t *rapid.T, kind string) map[Key]string {
	given := map[Key]string{}
	for _, k := range Keys {
		switch {
		case !sometimes(t, kind+" "+string(k)):
		case k == Name:
			given[k] = drawnNames.Draw(t, "name")
		case k == Server:
			given[k] = drawnServers.Draw(t, "server")
		default:
			given[k] = rapid.SampledFrom([]string{kind + string(k), ""}).Draw(t, "path")
		}
	}
	return given
}

func withVariables(env map[string]string, vars map[Key]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, env)
	for k, text := range vars {
		all[k.Variable()] = text
	}
	return all
}

// texts returns the addresses and credentials that are not empty.
func texts(s Settings) map[Key]string {
	all := map[Key]string{}
	for _, k := range clusterKeys {
		if s.Values[k].Text != "" {
			all[k] = s.Values[k].Text
		}
	}
	return all
}

func within(asked, listed string) bool {
	return !slices.ContainsFunc(strings.Split(asked, ","), func(a string) bool { return !strings.Contains(listed, a) })
}

// modelCluster is the manual's choice of a cluster.
func modelCluster(flags, vars map[Key]string, files []File) (cluster Values, ok bool) {
	name := flags[Name]
	addressed := flags[Server]+vars[Server] != ""
	if name == "" && (!addressed || files[0].Exists() || files[1].Exists()) {
		name = vars[Name]
	}
	for _, f := range files {
		if name == "" && !addressed {
			if f.Err != nil {
				return nil, false
			}
			name = f.Default.Text
		}
	}
	for _, f := range files {
		if name != "" && (f.Err != nil || f.Clusters[name] != nil) {
			return f.Clusters[name], f.Err == nil
		}
	}
	return nil, name == ""
}

// model stacks the manual's three layers. It returns nil for an error.
func model(flags, vars map[Key]string, files []File) map[Key]string {
	cluster, ok := modelCluster(flags, vars, files)
	listed := cluster[Server].Text
	elsewhere := func(m map[Key]string) bool { return cluster != nil && !within(m[Server], listed) }
	vars = maps.Clone(vars)
	switch {
	case !ok, flags[Name] != "" && elsewhere(flags), flags[Name]+flags[Server] == "" && elsewhere(vars):
		return nil
	case flags[Name] != "" && elsewhere(vars):
		clear(vars)
	case flags[Name] != "":
		delete(vars, Server)
	}
	maps.Copy(vars, flags)
	want := map[Key]string{Server: DefaultServer}
	for k, v := range cluster {
		if !elsewhere(vars) {
			want[k] = v.Text
		}
	}
	if vars[Cert]+vars[CertKey] != "" {
		delete(want, TokenFile)
	} else if vars[TokenFile]+vars[Audience] != "" {
		delete(want, Cert)
		delete(want, CertKey)
		delete(want, TokenFile)
	}
	maps.Copy(want, vars)
	if want[Cert]+want[CertKey]+want[TokenFile] != "" {
		delete(want, Audience)
	}
	maps.DeleteFunc(want, func(k Key, text string) bool { return k == Name || text == "" })
	return want
}

func TestMergeAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		files := drawFiles(t)
		for range 10 {
			flags, vars, read := drawGiven(t, "flag"), drawGiven(t, "variable"), false
			s, err := Merge(Input{flags, withVariables(nil, vars), func() []File { read = true; return files }})
			want := model(flags, vars, files)
			if (err != nil) != (want == nil) || !maps.Equal(texts(s), want) {
				t.Fatalf("flags %v, variables %v: got %v (%v), want %v", flags, vars, texts(s), err, want)
			}
			if read && flags[Server]+vars[Server] != "" && flags[Name]+vars[Name] == "" {
				t.Fatal("a script that gives an address and names no cluster depends on the files")
			}
		}
	})
}

// Each dlm runs under the previous one, or after its --export.
func TestNestedCommands(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		files := drawFiles(t)
		var env map[string]string
		for range 20 {
			next := env
			if sometimes(t, "sets variables") {
				next = withVariables(env, drawGiven(t, "variable"))
			}
			s, err := Merge(Input{drawGiven(t, "flag"), next, func() []File { return files }})
			if err != nil {
				continue
			}
			checkCredentialsStay(t, s)
			env = withVariables(next, nil)
			for _, v := range s.Environment() {
				env[v.Name] = v.Value
			}
			maps.DeleteFunc(env, func(_, value string) bool { return value == "" })
			for _, k := range clusterKeys {
				if env[k.Variable()] != s.Values[k].Text {
					t.Fatalf("a library gets %v, want %v", env, texts(s))
				}
			}
			gone := []File{{Absent: errors.New("absent")}}
			nested, err := Merge(Input{nil, env, func() []File { return gone }})
			if err != nil || !maps.Equal(texts(nested), texts(s)) {
				t.Fatalf("a nested dlm gets %v (%v), want %v", texts(nested), err, texts(s))
			}
		}
	})
}

func checkCredentialsStay(t *rapid.T, s Settings) {
	for _, k := range []Key{Cert, CertKey, TokenFile, Audience} {
		listed, _, fromFile := strings.Cut(s.Values[k].Text, "@")
		if fromFile && !within(s.Values[Server].Text, listed) {
			t.Fatalf("%s %s goes to %s", k, s.Values[k].Text, s.Values[Server].Text)
		}
	}
}

// A script that sets all its variables keeps working under a dlm that has used a file with the same CA.
func TestNestedScriptWithTheSameCA(t *testing.T) {
	env := map[string]string{
		inheritedVariable: "cluster=prod&server=a:1&ca=/ca&token-file=/prod",
		"DLM_SERVER":      "b:1", "DLM_CA": "/ca", "DLM_CERT": "/own", "DLM_TOKEN_FILE": "/prod",
	}
	s, err := Merge(Input{Env: env})
	if want := (map[Key]string{Server: "b:1", CA: "/ca", Cert: "/own"}); err != nil || !maps.Equal(texts(s), want) {
		t.Errorf("got %v (%v), want %v", texts(s), err, want)
	}
}
