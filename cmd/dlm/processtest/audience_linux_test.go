package processtest

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/issuer"
)

// githubTest adds the token endpoint of a GitHub job to a jwtTest. A script controls the endpoint with
// files in its directory: see serve.
type githubTest struct {
	*jwtTest
	job issuer.GitHubJob
	env []string
}

func newGitHubTest(t *testing.T) *githubTest {
	g := &githubTest{jwtTest: newJWTTest(t)}
	now := func() time.Time { return time.Now().Add(time.Duration(g.ahead.Load())) }
	g.job = issuer.GitHubJob{Issuer: g.issuer, Subject: "job/github", Life: time.Hour, Now: now}
	endpoint := httptest.NewServer(http.HandlerFunc(g.serve))
	t.Cleanup(endpoint.Close)
	g.env = issuer.GitHubEnvironment(endpoint.URL)
	return g
}

// serve creates the file "asked". It fails while there is a file "down", and hangs if there is "silent".
func (g *githubTest) serve(w http.ResponseWriter, r *http.Request) {
	_ = os.WriteFile(filepath.Join(g.dir, "asked"), nil, 0o600)
	switch {
	case exists(filepath.Join(g.dir, "silent"))():
		<-r.Context().Done()
	case exists(filepath.Join(g.dir, "down"))():
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		g.job.ServeHTTP(w, r)
	}
}

// run runs a script in the job, without a token file. Its output must not have the request's token.
func (g *githubTest) run(script string, texts ...string) {
	g.Helper()
	const until = `until_() { until "$@"; do sleep 0.05; done; }`
	head := "unset DLM_TOKEN_FILE; export '" + strings.Join(g.env, "' '") + "'\n" + until + "\n"
	g.jwtTest.run(head+"(\n"+script+"\n) 2>&1 | tee said; test ${PIPESTATUS[0]} = 0; exits 1 grep "+issuer.RequestToken+" said", texts...)
}

func TestAudienceMessages(t *testing.T) {
	g := newGitHubTest(t)
	g.run("dlm -v --audience dlm status", "@oidc:ci:job/github", "audience from --audience")
	g.run(`export DLM_AUDIENCE=dlm
exits 2 dlm --audience= status
exits 76 dlm --audience other status
ACTIONS_ID_TOKEN_REQUEST_TOKEN+=x exits 76 dlm lock a -- true
touch down; exits 72 dlm lock a --wait 1s -- true; exits 72 dlm --connect-timeout 100ms locks
unset ACTIONS_ID_TOKEN_REQUEST_URL; exits 2 dlm lock a -- true
unset GITHUB_ACTIONS; exits 2 eval "$(dlm acquire a --ttl 1m --export)"
dlm --token-file token status | grep job/1; root status | grep root`,
		"name the servers' audience", "answers 401", "lacks the permission 'id-token: write'", "only in a GitHub Actions job")
}

func TestCancellationEndsTheWaitForGitHub(t *testing.T) {
	newGitHubTest(t).run(`touch silent
for command in 'lock a -- touch ran' locks; do
	rm -f asked; dlm --audience dlm --connect-timeout 0 $command &
	until_ test -e asked; kill $!; exits 143 wait $!
done; test ! -e ran`)
}

func TestJobGetsATokenFile(t *testing.T) {
	g := newGitHubTest(t)
	// A nested command needs neither the issuer nor its variables, and one for other servers gets no token.
	g.run(`cat >job <<'END'
test "$(stat -c %a "$DLM_TOKEN_FILE" "${DLM_TOKEN_FILE%/*}" | xargs)" = '600 700'
rm asked; unset ACTIONS_ID_TOKEN_REQUEST_TOKEN
` + useTheHold + `
dlm lock a -- dlm lock b -- dlm status | grep job/github
DLM_AUDIENCE= dlm status | grep job/github
dlm --token-file token status | grep job/1
DLM_SERVER=elsewhere:1 DLM_CA=certs/root.crt dlm env | grep 'unset DLM_TOKEN_FILE; unset DLM_AUDIENCE'
test -e "$DLM_TOKEN_FILE"; test ! -e asked
END
dlm lock a --audience dlm -- sh -e job; exits 2 ls dlm-token-*`)
	// The watchdog uses the file to release the lock, and then removes it.
	g.run(`mkdir temp; export RUNNER_TEMP=$PWD/temp DLM_AUDIENCE=dlm
dlm lock a --ttl 10m -- sh -c 'ls temp/*/token >runs; exec sleep 600' &
until_ test -s runs; kill -KILL $!
dlm lock a -- true; until_ rmdir temp 2>/dev/null`)
}

func TestScriptOutlastsItsToken(t *testing.T) {
	g := newGitHubTest(t)
	g.ahead.Store(int64(-2 * time.Hour)) // the first tokens expire by dlm's clock too
	g.run(`dlm acquire a --audience dlm --ttl 10m --export >hold; dlm acquire e --audience dlm --ttl 10m --export >idle
echo "clusters: {ci: {server: '$DLM_SERVER', audience: dlm}}" >clusters.yaml
DLM_CLUSTERS_FILE=clusters.yaml dlm lock outer --cluster ci -- dlm acquire b --ttl 10m --export >nested
exits 1 grep dlm-token- hold nested`)
	g.ahead.Store(0)
	g.run(". ./nested; dlm lock c -- true; dlm release")
	g.run(`. ./hold; dlm acquire d --session $DLM_SESSION; dlm release d; ` + useTheHold)
	// While GitHub is down, a session goes on with its last token, even if that has expired.
	g.run("touch down; . ./hold; dlm lock f -- true; dlm release", "released a")
	g.run(". ./idle; dlm release",
		"continuing with the previous token", "released e")
}

func TestBuildIsTheDefaultLabel(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -e; url=https://ci.example/jobs/17; export CI_JOB_URL=https://me:secret@ci.example/jobs/17
		dlm lock a -- dlm lock b -- dlm locks >held
		grep -E " $url [^ ]+/[0-9]+" held; grep " $url (under session" held
		dlm acquire c --ttl 1h --label run-1; dlm locks c | grep run-1
		dlm limits set text-bytes 20; test -z "$(dlm lock d -- true 2>&1)"; echo done`, "done")
}
