package acquiring

import (
	"strings"
	"testing"
)

func TestBuildURL(t *testing.T) {
	const github = "GITHUB_REPOSITORY=acme/shop;GITHUB_RUN_ID=7;GITHUB_SERVER_URL="
	for variables, want := range map[string]string{
		"":                                    "",
		github + "https://github.com":         "https://github.com/acme/shop/actions/runs/7",
		github + "https://me:pw@ghe.test/":    "https://ghe.test/acme/shop/actions/runs/7",
		github:                                "",
		"CI_JOB_URL=https://gl.test/-/jobs/7": "https://gl.test/-/jobs/7",
		"JENKINS_URL=x;BUILD_URL=http://j.test:8080/job/a%2Fb/7/": "http://j.test:8080/job/a%2Fb/7/",
		"JENKINS_URL=x;BUILD_URL=http://j.test/job/a b/7/":        "http://j.test/job/a%20b/7/",
		"BUILD_URL=https://store.test/secret/app.zip":             "",
		"CI_JOB_URL=https://secret@gl.test/7?token=secret#secret": "https://gl.test/7",
		"CI_JOB_URL=https://me:12/secret@gl.test/7":               "",
		"CI_JOB_URL=me:secret@gl.test/7":                          "",
		"CI_JOB_URL=https://gl.test/\x1b[2J":                      "",
		"CI_JOB_URL=https://gl.test/\xff":                         "https://gl.test/%FF",
	} {
		env := map[string]string{}
		for variable := range strings.SplitSeq(variables, ";") {
			name, value, _ := strings.Cut(variable, "=")
			env[name] = value
		}
		if got := buildURL(func(name string) string { return env[name] }); got != want {
			t.Errorf("%q: got %q, want %q", variables, got, want)
		}
	}
}
