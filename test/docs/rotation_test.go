package docs

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/rig"
)

// rotation follows docs/certificates.md on a site while jobs run.
type rotation struct {
	*site
	jobs  []*job
	moves int
}

// The procedures of docs/certificates.md run as they are written, on three real servers, and so does
// the replacement of an access token. Meanwhile two jobs hold locks and append, one with a
// certificate and one with a token.
func TestRotateEverything(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: the jobs keep the machine busy for a minute")
	}
	t.Parallel()
	r := &rotation{site: newSite(t, true)}
	r.run(`printf '%s\n' 'alice operate' '* acquire,append *' > rights.txt; dlm rights set rights.txt --yes
		dlm rights token ci --file client/ci.token`)
	r.jobs = []*job{r.startJob("by-certificate", asAlice), r.startJob("by-token", asCI)}

	r.follow("Renew certificates")
	r.follow("Rotate the CA")
	r.refused(`dlm --cert certs/alice.crt --key certs/alice.key locks`, "unknown CA")

	r.run(`cp client/ci.token old.token; dlm rights token ci --file ci.token`)
	r.copyToClients("ci.token")
	r.run(`dlm rights withdraw "$(tr -d '\n' < old.token | sha256sum | cut -c 1-16)" --why replaced`)
	r.refused(`dlm --token-file old.token lock other -- true`, "replaced")
	r.reconnect()

	r.follow("Add a peer secret")
	r.secret = true
	r.restart(2, 1, 0)
	r.awaitHealthy()
	r.follow("Rotate the peer secret")
	r.run(`cd 1; dlm-server --data ../late --listen 127.0.0.1:0 --join "$DLM_SERVER" --peer-secret ../old \
			--tls-cert server.crt --tls-key server.key --tls-client-ca ca.crt 2> ../late.log &
		trap 'kill $!; wait' EXIT
		until grep 'same peer secret' ../late.log; do sleep 0.05; done`)

	for _, j := range r.jobs {
		j.awaitProgress()
		r.run("touch " + j.name + ".stop")
		if <-j.ended; j.code != 0 {
			t.Fatalf("%s ended with code %d:\n%s", j.name, j.code, &j.out)
		}
		tokens := j.acknowledged()
		if got := r.run("dlm cat " + j.name + ".log"); got != counted(len(tokens)) {
			t.Errorf("%s made %d appends, and its file is %q", j.name, len(tokens), got)
		}
		t.Logf("%s made %d appends", j.name, len(tokens))
	}
	// An append succeeds only under the job's fencing token, so each hold has lasted to its end.
	if tokens := slices.Compact(slices.Concat(r.jobs[0].acknowledged(), r.jobs[1].acknowledged())); len(tokens) > 2 {
		t.Errorf("the jobs had the fencing tokens %v", tokens)
	}
}

// follow runs the block under a heading.
func (r *rotation) follow(heading string) {
	_, section, _ := strings.Cut(read(r.t, "docs/certificates.md"), "# "+heading+"\n")
	m := block.FindStringSubmatch(section)
	if m == nil || m[1] != "bash" {
		r.t.Fatalf("there is no bash block under %q", heading)
	}
	for line := range strings.Lines(m[2]) {
		r.t.Log(strings.TrimSpace(line))
		switch words := strings.Fields(line); {
		case len(words) == 0:
		case words[0] == "rolling-restart":
			for member := range r.Addresses {
				r.restart(member)
				r.awaitHealthy()
			}
			r.reconnect()
		case words[0] == "copy-to" && words[1] == "servers":
			r.copyToServers(words[2:]...)
		case words[0] == "copy-to":
			r.copyToClients(words[2:]...)
		default:
			r.run(line)
		}
	}
}

// reloadInterval is the longest time for which a program does not look at its files.
const reloadInterval = time.Second

// copyToServers restarts the first member while only it has the new files, so that members connect
// in the mixed state. The others have to reload.
func (r *rotation) copyToServers(files ...string) {
	for member := range r.Addresses {
		r.run(fmt.Sprintf(`for f in %s; do cp $f %d/new; mv %[2]d/new %[2]d/${f##*/}; done`, strings.Join(files, " "), member+1))
		if files[0] != "secret" && member == 0 {
			r.restart(member)
			r.awaitHealthy()
			r.reconnect()
		}
	}
	if files[0] == "secret" {
		return // it is read at the next start
	}
	time.Sleep(reloadInterval)
	for member, address := range r.Addresses {
		text, err := os.ReadFile(filepath.Join(rig.MemberDir(r.dir, member), "server.crt"))
		r.must(err)
		want, _ := pem.Decode(text)
		c, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
		r.must(err)
		if !slices.Equal(c.ConnectionState().PeerCertificates[0].Raw, want.Bytes) {
			r.t.Errorf("member %d still shows its previous certificate", member)
		}
		_ = c.Close()
	}
}

// copyToClients swaps a symbolic link, as Kubernetes does.
func (r *rotation) copyToClients(files ...string) {
	r.run(`next=$(mktemp -d -p .); cp client/* $next; cp ` + strings.Join(files, " ") + ` $next; ln -s $next link; mv -T link client`)
	time.Sleep(reloadInterval)
	r.reconnect()
}

// reconnect moves the leadership, so that all clients authenticate again.
func (r *rotation) reconnect() {
	r.moves++
	r.run("dlm members transfer " + r.Addresses[r.moves%len(r.Addresses)])
	for _, j := range r.jobs {
		j.awaitProgress()
	}
}

func (s *site) refused(command, why string) {
	s.t.Helper()
	if out := s.run(command + ` || echo "exit code $?"`); !strings.Contains(out, why) || !strings.HasSuffix(out, "exit code 76") {
		s.t.Errorf("%s: want exit code 76 and %q, got:\n%s", command, why, out)
	}
}

// The procedure has the cost that the manual states: a job without TLS fails, and nothing
// that is stored is lost.
func TestTurnOnTLS(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: the jobs keep the machine busy for a minute")
	}
	t.Parallel()
	s := newSite(t, false)
	s.run("dlm members transfer " + s.Addresses[0])
	j := s.startJob("plain", "")

	s.tls = true
	s.restart(2)
	j.awaitProgress()
	began := time.Now()
	s.restart(1)
	s.run("until dlm lock other -- true; do sleep 0.01; done")
	t.Logf("grants paused for %v", time.Since(began).Round(time.Millisecond))
	s.restart(0)
	s.awaitHealthy()

	if <-j.ended; j.code == 0 {
		t.Errorf("the job without TLS has succeeded:\n%s", &j.out)
	}
	tokens := j.acknowledged()
	if got := s.run("dlm cat plain.log"); got != counted(len(tokens)) && got != counted(len(tokens)+1) {
		t.Errorf("after %d acknowledged appends the file is %q", len(tokens), got)
	}
	before, _ := strconv.ParseUint(tokens[0], 10, 64)
	if after, err := strconv.ParseUint(s.run(`dlm lock other -- sh -c 'echo $DLM_TOKEN'`), 10, 64); err != nil || after <= before {
		t.Errorf("the fencing token was %d, and is %d, %v", before, after, err)
	}
}
