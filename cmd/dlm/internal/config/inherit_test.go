package config

import (
	"cmp"
	"maps"
	"strings"
	"testing"
)

// runNested runs each of the commands, which ">" separates, under the previous one. A command is a list
// of --FLAG=VALUE and VARIABLE=VALUE. It returns the variables of the last one's job. The token file for
// an audience is /job/AUDIENCE.
func runNested(t *testing.T, commands string) string {
	t.Helper()
	files := map[string]string{
		"":        "{default: prod, clusters: {prod: {server: 'p:1', token-file: /p}, dev: {server: 'd:1'}}}",
		"staging": "{default: staging, clusters: {staging: {server: 's:1'}}}",
		"moved":   "clusters: {prod: {server: 'm:1'}}",
		"empty":   "",
		"github":  "{default: ci, clusters: {ci: {server: 'c:1', ca: /a, audience: aud}, dev: {server: 'd:1'}}}",
	}
	env := map[string]string{}
	for command := range strings.SplitSeq(commands, ">") {
		flags := map[Key]string{}
		for word := range strings.FieldsSeq(command) {
			name, value, _ := strings.Cut(word, "=")
			if flag, ok := strings.CutPrefix(name, "--"); ok {
				flags[Key(flag)] = value
			} else {
				env["DLM_"+name] = value
			}
		}
		f, err := parseText(files[env[FileVariable]])
		if err != nil {
			t.Fatal(err)
		}
		s, err := Merge(Input{flags, env, func() []File { return []File{f} }})
		if err != nil {
			return err.Error()
		}
		if s.Values[Audience].Text != "" {
			s.JobTokenFile = cmp.Or(s.JobTokenFile, "/job/"+s.Values[Audience].Text)
		}
		for _, v := range s.Environment() {
			env[v.Name] = v.Value
		}
		maps.DeleteFunc(env, func(_, value string) bool { return value == "" })
	}
	var values []string
	for _, k := range Keys {
		if value, ok := env[k.Variable()]; ok {
			values = append(values, value)
		}
	}
	return strings.Join(values, " ")
}

func TestSettingsInsideAJob(t *testing.T) {
	for commands, want := range map[string]string{
		// They win over inherited ones.
		"> CLUSTERS_FILE=staging":                          "s:1",
		"> > CLUSTERS_FILE=staging >":                      "s:1",
		"> CLUSTERS_FILE=moved":                            "m:1",
		"> CLUSTERS_FILE=empty":                            "p:1 /p",
		"CLUSTER=prod > CLUSTERS_FILE=moved":               "prod m:1",
		"CLUSTER=prod > SERVER=x:1 >":                      "x:1",
		"CLUSTERS_FILE=empty > CLUSTERS_FILE=staging":      "s:1",
		"--server=x:1 --token-file=/x > CLUSTER=dev":       "dev d:1",
		"--server=x:1 --token-file=/x > CERT=/c":           "x:1 /c",
		"SERVER=x:1 TOKEN_FILE=/own > --cert=/c":           "x:1 /c",
		"--server=x:1 --token-file=/x --cert=/c > CERT=/d": "x:1 /d",
		"--server=x:1 --token-file=/x --cert=/c >":         "x:1 /c /x",
		// The user's variables stay.
		"CLUSTER=dev >":                      "dev d:1",
		"CLUSTER=dev --cluster=dev":          "dev d:1",
		"SERVER=x:1 > CLUSTERS_FILE=staging": "x:1",
		"TOKEN_FILE=/own > > SERVER=x:1":     "x:1 /own",
		"TOKEN_FILE=/own > CLUSTER=dev":      "dev d:1 /own",
		"TOKEN_FILE=/own > --cluster=prod":   "p:1 /own",
		// An inherited token stays with its addresses or its CA.
		"--server=x:1,y:1 --token-file=/x > --server=y:1":                   "y:1 /x",
		"--server=x:1 --token-file=/x > --server=y:1":                       "y:1",
		"--server=x:1 --token-file=/x > > SERVER=y:1 >":                     "y:1",
		"--server=x:1 --token-file=/x > --server=y:1 --token-file=/x":       "y:1 /x",
		"--server=x:1 --ca=/a --token-file=/x > --server=y:1":               "y:1 /a /x",
		"--server=x:1 --ca=/a --token-file=/x > --server=y:1 --ca=/b":       "y:1 /b",
		"--server=x:1 --ca=/a --cert=/c --token-file=/x > SERVER=y:1 CA=/b": "y:1 /b /c",
		// A flag overrules them.
		"CLUSTER=prod --cluster=dev":               "d:1",
		"CLUSTER=prod --server=x:1":                "x:1",
		"CLUSTER=prod > --cluster=dev >":           "d:1",
		"SERVER=x:1 TOKEN_FILE=/own --cluster=dev": "d:1",
		"TOKEN_FILE=/own > --cluster=dev":          "d:1",
	} {
		if got := runNested(t, commands); got != want {
			t.Errorf("%s: the job gets %q, want %q", commands, got, want)
		}
	}
}

func TestAudienceIsACredential(t *testing.T) {
	for commands, want := range map[string]string{
		// It is passed on with its token file.
		"--server=x:1 --audience=a >":           "x:1 /job/a a",
		"SERVER=x:1 AUDIENCE=a > >":             "x:1 /job/a a",
		"CLUSTERS_FILE=github > >":              "c:1 /a /job/aud aud",
		"--server=x:1 --audience=a > AUDIENCE=": "x:1 /job/a",
		// It yields to a certificate or a token file that the user has named.
		"SERVER=x:1 AUDIENCE=a TOKEN_FILE=/own":         "x:1 /own",
		"SERVER=x:1 AUDIENCE=a --cert=/c >":             "x:1 /c",
		"SERVER=x:1 --audience=a TOKEN_FILE=/own":       "x:1 /own",
		"SERVER=x:1 TOKEN_FILE=/own > AUDIENCE=a":       "x:1 /own",
		"CLUSTERS_FILE=github TOKEN_FILE=/own":          "c:1 /a /own",
		"CLUSTERS_FILE=github > CERT=/c":                "c:1 /a /c",
		"--server=x:1 --audience=a > TOKEN_FILE=/own >": "x:1 /own",
		"--server=x:1 --audience=a > --cert=/c":         "x:1 /c",
		// It replaces a cluster's or an inherited credential.
		"AUDIENCE=a":     "p:1 /job/a a",
		"> --audience=a": "p:1 /job/a a",
		"--server=x:1 --token-file=/x > AUDIENCE=a":             "x:1 /job/a a",
		"--server=x:1 --cert=/c --key=/k > --audience=a":        "x:1 /job/a a",
		"--server=x:1 --audience=a > AUDIENCE=b":                "x:1 /job/b b",
		"SERVER=x:1 TOKEN_FILE=/own --token-file= --audience=a": "x:1 /job/a a",
		// An inherited one stays with its addresses or its CA, and so does its token file.
		"--server=x:1 --audience=a > --server=y:1":                 "y:1",
		"--server=x:1 --audience=a > > SERVER=y:1 >":               "y:1",
		"--server=x:1 --audience=a > AUDIENCE= SERVER=y:1":         "y:1",
		"--server=x:1 --audience=a > CLUSTER=dev":                  "dev d:1",
		"--server=x:1 --audience=a > --server=y:1 --audience=a":    "y:1 /job/a a",
		"--server=x:1 --ca=/a --audience=a > --server=y:1":         "y:1 /a /job/a a",
		"--server=x:1 --ca=/a --audience=a > --server=y:1 --ca=/b": "y:1 /b",
		"CLUSTERS_FILE=github > SERVER=y:1":                        "y:1",
		"CLUSTERS_FILE=github > --cluster=dev":                     "d:1",
		"SERVER=x:1 AUDIENCE=a > SERVER=y:1":                       "y:1 /job/a a",
	} {
		if got := runNested(t, commands); got != want {
			t.Errorf("%s: the job gets %q, want %q", commands, got, want)
		}
	}
}
