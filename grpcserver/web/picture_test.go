package web_test

import (
	"os"
	"testing"
	"time"

	"dlm/client"
	"dlm/dlmtest"
	"dlm/test/kit/browser"
)

// TestPicture takes the manual's screenshot of the lock table for `make pictures`.
func TestPicture(t *testing.T) {
	if os.Getenv("SCREENSHOTS") == "" {
		t.Skip("run by make pictures")
	}
	b := browser.Start(t)
	s := dlmtest.Start(t)
	wait := func(label, name string) {
		session := open(t, s, label)
		go session.Lock(t.Context(), name) // fails when the test ends
	}
	lock(t, open(t, s, "scheduler app-1 pid 812"), "scheduler", client.Value([]byte("app-1:8080")))
	wait("scheduler app-2 pid 790", "scheduler")
	wait("scheduler app-3 pid 845", "scheduler")
	time.Sleep(2 * time.Second) // so that the ages differ
	lock(t, open(t, s, "report.sh cron-1/4711"), "reports/daily")
	wait("report.sh cron-2/5120", "reports/daily")
	lock(t, open(t, s, "train gpu-1 pid 301"), "gpus", client.Permits(4), client.Weight(2))
	time.Sleep(2 * time.Second)
	billing := open(t, s, "billing app-2 pid 655")
	lock(t, billing, "accounts/1042")
	lock(t, billing, "tariffs", client.Shared())
	time.Sleep(time.Second)

	b.Open("http://" + s.Addr() + "/")
	b.Window(1120, 350, "light")
	b.Until(`document.querySelectorAll("#rows tr").length === 5`)
	b.Screenshot("page")
}
