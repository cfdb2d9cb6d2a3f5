package frameworks

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"dlm/test/kit/rig"
)

const concurrentDeposits = 40

// deposit is one way to add 1 to a balance. The values are those of bank.Api.
type deposit struct {
	access     string
	guard      string
	caller     string // the caller's transaction
	readsFirst bool   // whether the caller reads the account before it locks
}

func guardedDeposits() (all []deposit) {
	for _, access := range []string{"JDBC", "JPA"} {
		for _, guard := range []string{"ANNOTATION", "REGISTRY"} {
			for _, caller := range []string{"NONE", "DEFAULT", "READ_COMMITTED"} {
				all = append(all, deposit{access, guard, caller, false}, deposit{access, guard, caller, true})
			}
		}
	}
	return all
}

func (d deposit) query() string {
	return fmt.Sprintf("access=%s&guard=%s&caller=%s&readsFirst=%t", d.access, d.guard, d.caller, d.readsFirst)
}

// refusal returns the cause for which the lock must be refused, or "".
func (d deposit) refusal(db database, openInView bool) string {
	keepsEntities := d.caller != "NONE" || openInView
	switch {
	case d.access == "JPA" && d.readsFirst && keepsEntities:
		return "persistence context has entities"
	case d.caller == "DEFAULT" && db.snapshots:
		return "above READ COMMITTED"
	}
	return ""
}

// TestSpringUpdates checks that concurrent updates under a lock are all stored, or are all refused
// before any work, and that only those which could read stale data are refused.
func TestSpringUpdates(t *testing.T) {
	skipUnlessEnabled(t)
	installJars(t)
	databases := []database{startPostgreSQL(t), startMariaDB(t)}
	server, err := rig.StartServer("../../bin/server", t.TempDir())
	check(t, err)
	defer server.Kill()
	serving, err := server.Ready(t.Context())
	check(t, err)
	t.Setenv("DLM_SERVER", serving.Address)

	for _, boot := range bootVersions {
		t.Run(boot, func(t *testing.T) { tryOnBoot(t, boot, databases) })
	}
}

func tryOnBoot(t *testing.T, boot string, databases []database) {
	project := t.TempDir()
	check(t, os.CopyFS(project, os.DirFS("testdata/bank")))
	command := buildSpring(t, project, "-Dspring-boot.version="+boot, "-Ddlm.version="+todaysVersion(t))
	for _, db := range databases {
		for _, openInView := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/open-in-view=%t", db.name, openInView), func(t *testing.T) {
				tryAllDeposits(t, startBank(t, command(0), db, openInView), db, openInView)
			})
		}
	}
}

func tryAllDeposits(t *testing.T, b *bank, db database, openInView bool) {
	refused := 0
	for _, d := range guardedDeposits() {
		got, cause := b.depositAtOnce(d), d.refusal(db, openInView)
		want := outcome{Balance: concurrentDeposits, Begun: concurrentDeposits, acknowledged: concurrentDeposits}
		if cause != "" {
			want = outcome{}
			refused++
		}
		for _, failure := range got.failures {
			if cause == "" || !strings.Contains(failure, cause) {
				t.Errorf("%s: %s", d.query(), failure)
				break
			}
		}
		if got.String() != want.String() {
			t.Errorf("%s: %s, want %s", d.query(), got, want)
		}
	}
	t.Logf("%d ways must be refused, and %d must lose nothing", refused, len(guardedDeposits())-refused)

	for _, access := range []string{"JDBC", "JPA"} {
		got := b.depositAtOnce(deposit{access: access, guard: "NOTHING", caller: "NONE"})
		if got.Balance == 0 || got.Balance == concurrentDeposits {
			t.Errorf("%s without a lock must lose some updates: %s, %q", access, got, got.failures)
		}
	}
}

// bank is a running copy of testdata/bank.
type bank struct {
	t        *testing.T
	address  string
	accounts int
}

func startBank(t *testing.T, app *exec.Cmd, db database, openInView bool) *bank {
	address, port := freeAddress(t)
	app.Args = append(app.Args, "--server.address=127.0.0.1", "--server.port="+port,
		"--dlm.keys.namespace=bank", "--spring.datasource.url="+db.url, "--spring.jpa.hibernate.ddl-auto=create",
		fmt.Sprint("--spring.datasource.hikari.connection-timeout=", waitLimit.Milliseconds()))
	if !openInView { // it is on by default
		app.Args = append(app.Args, "--spring.jpa.open-in-view=false")
	}
	log := readTrimmed(t, serve(t, app, address, syscall.SIGKILL))
	if warns := strings.Contains(log, "refuse a lock"); warns != openInView {
		t.Errorf("the start warns of open-in-view: %t, want %t", warns, openInView)
	}
	return &bank{t: t, address: address}
}

type outcome struct {
	Balance, Begun int
	acknowledged   int
	failures       []string
}

func (o outcome) String() string {
	return fmt.Sprintf("%d begun, %d acknowledged, %d stored", o.Begun, o.acknowledged, o.Balance)
}

// depositAtOnce opens an account, and sends it all deposits concurrently.
func (b *bank) depositAtOnce(d deposit) (result outcome) {
	b.accounts++
	account := fmt.Sprintf("http://%s/accounts/%d", b.address, b.accounts)
	_, err := b.call(http.MethodPut, account)
	check(b.t, err)

	errs := make([]error, concurrentDeposits)
	var requests sync.WaitGroup
	for i := range errs {
		requests.Go(func() { _, errs[i] = b.call(http.MethodPost, account+"?"+d.query()) })
	}
	requests.Wait()
	for _, err := range errs {
		if err == nil {
			result.acknowledged++
		} else {
			result.failures = append(result.failures, err.Error())
		}
	}

	body, err := b.call(http.MethodGet, account)
	check(b.t, err)
	check(b.t, json.Unmarshal(body, &result))
	return result
}

func (b *bank) call(method, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(b.t.Context(), method, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := (&http.Client{Timeout: waitLimit}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, err
}
