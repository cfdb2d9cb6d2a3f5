package page

import (
	"bufio"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

var picture = flag.Bool("picture", false, "take the screenshots in docs/img, as make pictures does")

// startDemo returns the address that the demo prints. The demo must leave no data behind.
func startDemo(t *testing.T) (url string) {
	temp := t.TempDir()
	cmd := exec.Command(filepath.Join(programs.Dir(t), "demo"), "-bin", programs.Dir(t))
	cmd.Env, cmd.Stderr, cmd.SysProcAttr = []string{"TMPDIR=" + temp}, t.Output(), rig.DieWithParent()
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		check(t, cmd.Process.Signal(os.Interrupt))
		check(t, cmd.Wait())
		check(t, os.Remove(temp))
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	check(t, err)
	return strings.TrimSpace(strings.TrimPrefix(line, "The web page is at"))
}

// TestDemo reviews every view with the demo's jobs.
func TestDemo(t *testing.T) {
	t.Parallel()
	b := open(t, startDemo(t))
	b.sees("#attention", "Longest waits", "deploy/web", "Full pools", "ml/gpus", "Recent losses", "reports/daily")
	for _, view := range []string{
		"overview", "pools", "pool/ml/gpus", "waits", "sessions", "history", "losses", "members",
		"fleet/orders", "locks?group=1", "lock/deploy/web",
	} {
		b.visit(view)
		b.expect(`document.querySelector("#cluster").innerText.match(location.host + "\\s+cluster [0-9a-f]{32}$")`)
		name, _, _ := strings.Cut(view, "?")
		b.review(strings.ReplaceAll(name, "/", "-"))
	}
	b.press(".queue tr:nth-child(9)", "deploy")
	b.sees("#parts", "deploy/web", "in the queue", "Blocked by")
	b.review("session")
}

func TestPicture(t *testing.T) {
	if !*picture {
		t.Skip("run by make pictures")
	}
	b := open(t, startDemo(t))
	time.Sleep(50 * time.Second) // so that the waits differ
	b.Call("Emulation.setScrollbarsHidden", fields{"hidden": true}, nil)
	b.Window(1340, 668, "light")
	b.Screenshot("page")
}

// TestPictureOfLab takes the picture in docs/pools.md.
func TestPictureOfLab(t *testing.T) {
	if !*picture {
		t.Skip("run by make pictures")
	}
	c := startCluster(t, 1)
	var devices []fields
	for i := range 7 {
		name, all := labDevice(i)
		attributes := fields{"os": all["os"], "version": all["version"]}
		devices = append(devices, fields{"name": name, "attributes": attributes})
	}
	c.post("pools/apply", "phones", fields{"inventory": devices})
	cleanup, err := c.client.Lock(t.Context(), "phones", client.Select("name=galaxy-s21-002"))
	check(t, err)
	check(t, cleanup.MarkClean())
	check(t, cleanup.Unlock(t.Context()))
	c.disable("swollen battery", "ipad-10-006")
	c.jobs("phones", fields{"selector": "version>=14,os=android"}, "checkout-test")
	c.jobs("phones", fields{"selector": "os=ios"}, "login-test", "camera-test", "search-test")
	c.jobs("phones", fields{"selector": "name=pixel-7-000"}, "payment-test")
	b := open(t, c.url+"#pool/phones")
	b.hasRows(len(devices))
	b.sees("#sheet", "swollen battery", "dirty", "search-test", "payment-test")
	b.Call("Emulation.setScrollbarsHidden", fields{"hidden": true}, nil)
	b.Window(1000, 784, "light")
	b.Screenshot("lab")
}
