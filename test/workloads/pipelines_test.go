package workloads

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"dlm/test/kit/issuer"
)

func TestGitHubActions(t *testing.T) {
	need(t, "actionlint")
	text := manualBlock(t, "GitHub Actions")
	lint := exec.Command("actionlint", "-")
	lint.Stdin = strings.NewReader(text)
	succeeds(t, lint)

	var workflow struct {
		Jobs map[string]struct {
			Environment string
			Env         map[string]string
			Steps       []struct{ Run string }
		}
	}
	check(t, yaml.Unmarshal([]byte(text), &workflow))
	job := workflow.Jobs["deploy"]
	const repository = "repo:acme@123/shop@456:"
	pipeline{
		issuer:  "github",
		script:  job.Steps[len(job.Steps)-1].Run,
		allowed: repository + "environment:" + job.Environment,
		denied:  repository + "pull_request",
		env: func(token string) []string {
			runner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Authorization") != "Bearer job" || r.FormValue("audience") != audience {
					http.Error(w, "wrong credentials or audience", http.StatusBadRequest)
					return
				}
				fmt.Fprintf(w, `{"value": %q}`, token)
			}))
			t.Cleanup(runner.Close)
			return []string{
				"ACTIONS_ID_TOKEN_REQUEST_URL=" + runner.URL + "/?api-version=2.0", "ACTIONS_ID_TOKEN_REQUEST_TOKEN=job",
				"DLM_AUDIENCE=" + job.Env["DLM_AUDIENCE"],
				"RUNNER_TEMP=" + t.TempDir(), "GITHUB_SERVER_URL=https://ci.example", "GITHUB_REPOSITORY=acme/shop", "GITHUB_RUN_ID=7",
			}
		},
	}.test(t)
}

func TestGitLab(t *testing.T) {
	need(t)
	var jobs map[string]struct {
		Tokens map[string]struct{ Aud string } `yaml:"id_tokens"`
		Script []string
	}
	check(t, yaml.Unmarshal([]byte(manualBlock(t, "GitLab")), &jobs))
	job := jobs["deploy"]
	if got := job.Tokens["ID_TOKEN"].Aud; got != audience {
		t.Errorf("the job asks for the audience %q, want %q", got, audience)
	}
	pipeline{
		issuer:  "gitlab",
		script:  strings.Join(job.Script, "\n"),
		allowed: "project_path:acme/shop:ref_type:branch:ref:main",
		denied:  "project_path:acme/shop:ref_type:branch:ref:main2",
		env: func(token string) []string {
			return []string{"ID_TOKEN=" + token, "CI_JOB_URL=https://ci.example/acme/shop/-/jobs/7"}
		},
	}.test(t)
}

// pipeline is a job of the manual.
type pipeline struct {
	issuer, script  string
	allowed, denied string                      // subjects
	env             func(token string) []string // what the platform gives the job
}

func (p pipeline) test(t *testing.T) {
	mock, ca, stop, err := issuer.Serve(t.TempDir())
	check(t, err)
	t.Cleanup(stop)
	c := startCluster(t, "--oidc-audience", audience, "--oidc-issuer", p.issuer+"="+mock.URL, "--oidc-ca", p.issuer+"="+ca)
	check(t, os.WriteFile(c.dir+"/deploy", []byte("#!/bin/sh\ndlm check && echo deployed\n"), 0o700))

	now := time.Now()
	token := mock.Token(p.allowed, audience, now, now.Add(time.Hour))
	if out := succeeds(t, c.shell(t, p.script, p.env(token)...)); !strings.Contains(out, "deployed") {
		t.Errorf("the job did not deploy:\n%s", out)
	}
	token = mock.Token(p.denied, audience, now, now.Add(time.Hour))
	refused(t, c.shell(t, p.script, p.env(token)...), p.denied, token)
}
