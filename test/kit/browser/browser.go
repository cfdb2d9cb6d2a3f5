// Package browser drives a headless Chromium or Firefox, for tests that use a page as a person does.
package browser

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Browser is a headless Chromium that is spoken to over a pair of pipes: a message is JSON and ends with a zero byte.
type Browser struct {
	T       *testing.T // of the part that the test is in
	out     io.Writer
	answers chan message
	session string
	last    int
	// Complaints are script errors, errors and warnings that scripts log, and requests that leave the page and its server.
	Complaints []string
	home       string // begins the addresses that the page may ask
}

type message struct {
	ID     int             `json:"id"`
	Method string          `json:"method"`
	Params json.RawMessage `json:"params"`
	Result json.RawMessage `json:"result"`
	Error  *struct{ Message string }
}

// Start skips the test, and says so, where no browser is installed.
func Start(t *testing.T) *Browser {
	t.Helper()
	program := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome", "chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			program = path
			break
		}
	}
	if program == "" {
		t.Skip("SKIPPED: no Chromium here, so that nobody looks at the page (Debian: apt-get install chromium)")
	}
	in, out, errPipe := pipes()
	if errPipe != nil {
		t.Fatal(errPipe)
	}
	home := t.TempDir()
	args := []string{
		"--headless=new", "--remote-debugging-pipe", "--disable-gpu", "--disable-dev-shm-usage",
		"--no-first-run", "--disable-background-networking", "--disable-component-update",
		"--disable-sync", "--disable-quic", "--window-size=1400,900", "--user-data-dir=" + home,
	}
	if os.Geteuid() == 0 { // Chromium's sandbox refuses to run as root
		args = append(args, "--no-sandbox")
	}
	cmd := exec.Command(program, append(args, "about:blank")...)
	cmd.ExtraFiles = []*os.File{in.theirs, out.theirs} // 3: it reads, 4: it writes
	cmd.Env = append(os.Environ(), "HOME="+home)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	in.theirs.Close()
	out.theirs.Close()
	b := &Browser{T: t, out: in.ours, answers: make(chan message, 1000)}
	go func() {
		defer close(b.answers)
		r := bufio.NewReader(out.ours)
		for {
			text, err := r.ReadBytes(0)
			if err != nil {
				return
			}
			var m message
			if json.Unmarshal(text[:len(text)-1], &m) == nil {
				b.answers <- m
			}
		}
	}()
	t.Cleanup(func() {
		in.ours.Close()
		done := make(chan error, 1)
		go func() { done <- cmd.Wait() }()
		select {
		case <-done: // it ends when its pipe does
		case <-time.After(5 * time.Second):
			_ = cmd.Process.Kill()
			<-done
		}
		out.ours.Close()
	})
	return b
}

type pipe struct{ ours, theirs *os.File }

func pipes() (in, out pipe, err error) {
	r1, w1, err1 := os.Pipe()
	r2, w2, err2 := os.Pipe()
	return pipe{ours: w1, theirs: r1}, pipe{ours: r2, theirs: w2}, errors.Join(err1, err2)
}

// Call sends a command and decodes its answer into result, which may be nil.
func (b *Browser) Call(method string, params map[string]any, result any) {
	b.T.Helper()
	b.last++
	m := map[string]any{"id": b.last, "method": method, "params": params}
	if b.session != "" {
		m["sessionId"] = b.session
	}
	text, err := json.Marshal(m)
	if err != nil {
		b.T.Fatal(err)
	}
	if _, err := b.out.Write(append(text, 0)); err != nil {
		b.T.Fatal(err)
	}
	timeout := time.After(60 * time.Second)
	for {
		select {
		case m, ok := <-b.answers:
			if !ok {
				b.T.Fatalf("the browser ended during %s", method)
			}
			if m.ID != b.last {
				b.event(m)
				continue
			}
			if m.Error != nil {
				b.T.Fatalf("%s: %s", method, m.Error.Message)
			}
			if result != nil {
				if err := json.Unmarshal(m.Result, result); err != nil {
					b.T.Fatalf("%s: %v in %s", method, err, m.Result)
				}
			}
			return
		case <-timeout:
			b.T.Fatalf("no answer to %s in a minute", method)
		}
	}
}

func (b *Browser) event(m message) {
	var p struct {
		Type, Level      string
		ExceptionDetails json.RawMessage
		Entry            struct{ Level, Text string }
		Request          struct{ URL string }
	}
	_ = json.Unmarshal(m.Params, &p)
	bad := func(level string) bool { return level == "error" || level == "warning" || level == "assert" }
	switch {
	case m.Method == "Runtime.exceptionThrown", m.Method == "Runtime.consoleAPICalled" && bad(p.Type), m.Method == "Log.entryAdded" && p.Entry.Level == "error":
		b.Complaints = append(b.Complaints, m.Method+" "+string(m.Params))
	case m.Method == "Network.requestWillBeSent" && !strings.HasPrefix(p.Request.URL, "data:") && !strings.HasPrefix(p.Request.URL, b.home):
		b.Complaints = append(b.Complaints, "a request to "+p.Request.URL)
	}
}

// Open shows a page in a new tab and waits until its script has run, or has failed.
func (b *Browser) Open(url string) {
	b.T.Helper()
	b.session = ""
	var target struct{ TargetID string }
	b.Call("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	var attached struct{ SessionID string }
	b.Call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	b.session = attached.SessionID
	for _, domain := range []string{"Runtime", "Log", "Page", "Network"} {
		b.Call(domain+".enable", nil, nil)
	}
	b.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 1400, "height": 900, "deviceScaleFactor": 1, "mobile": false}, nil)
	b.home = home(url)
	b.Call("Page.navigate", map[string]any{"url": url}, nil)
	b.Until(`document.readyState === "complete" && location.href !== "about:blank"`)
}

// home is the scheme and the host of an address.
func home(url string) string {
	scheme, rest, _ := strings.Cut(url, "://")
	host, _, _ := strings.Cut(rest, "/")
	return scheme + "://" + host
}

// Eval evaluates JavaScript. What it throws counts as a complaint.
func (b *Browser) Eval(code string, result any) {
	b.T.Helper()
	var r struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails json.RawMessage
	}
	b.Call("Runtime.evaluate", map[string]any{"expression": code, "returnByValue": true, "awaitPromise": true}, &r)
	if r.ExceptionDetails != nil {
		b.Complaints = append(b.Complaints, fmt.Sprintf("%s: %s", code, r.ExceptionDetails))
	}
	if result != nil {
		if err := json.Unmarshal(r.Result.Value, result); err != nil {
			b.T.Fatalf("%s gives %s: %v", code, r.Result.Value, err)
		}
	}
}

// Truth evaluates a condition.
func (b *Browser) Truth(code string) (yes bool) {
	b.T.Helper()
	b.Eval("Boolean("+code+")", &yes)
	return yes
}

// Until waits for something to become true in the page.
func (b *Browser) Until(code string) {
	b.T.Helper()
	for range 300 {
		if b.Truth(code) {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	var text string
	b.Eval("document.body.innerText", &text)
	b.T.Fatalf("never true: %s\ncomplaints: %.2000s\nthe page: %.1000s", code, strings.Join(b.Complaints, "\n"), text)
}

// Settle lets the page draw what has changed.
func (b *Browser) Settle() {
	b.T.Helper()
	b.Eval("new Promise(r => requestAnimationFrame(() => requestAnimationFrame(() => r(1))))", nil)
}

// Mouse sends one event of the mouse.
func (b *Browser) Mouse(kind string, x, y float64, more map[string]any) {
	b.T.Helper()
	p := map[string]any{"type": kind, "x": x, "y": y}
	for k, v := range more {
		p[k] = v
	}
	b.Call("Input.dispatchMouseEvent", p, nil)
}

// Click clicks at a place of the window.
func (b *Browser) Click(x, y float64) {
	b.T.Helper()
	b.Mouse("mouseMoved", x, y, nil)
	b.Mouse("mousePressed", x, y, map[string]any{"button": "left", "clickCount": 1})
	b.Mouse("mouseReleased", x, y, map[string]any{"button": "left", "clickCount": 1})
	b.Settle()
}

// ClickOn clicks in the middle of an element.
func (b *Browser) ClickOn(selector string) {
	b.T.Helper()
	var at struct{ X, Y float64 }
	b.Eval(fmt.Sprintf(`(() => { const n = document.querySelector(%q); n.scrollIntoView({ block: "nearest" }); const r = n.getBoundingClientRect(); return { X: r.x + r.width / 2, Y: r.y + r.height / 2 }; })()`, selector), &at)
	b.Click(at.X, at.Y)
}

// Key presses a key.
func (b *Browser) Key(key string) {
	b.T.Helper()
	p := map[string]any{"type": "keyDown", "key": key}
	if len(key) == 1 {
		p["text"] = key
	}
	if key == "Enter" {
		p["text"], p["windowsVirtualKeyCode"] = "\r", 13
	}
	b.Call("Input.dispatchKeyEvent", p, nil)
	b.Call("Input.dispatchKeyEvent", map[string]any{"type": "keyUp", "key": key}, nil)
	b.Settle()
}

// Type writes into what has the focus.
func (b *Browser) Type(text string) {
	b.T.Helper()
	b.Call("Input.insertText", map[string]any{"text": text}, nil)
	b.Settle()
}

// Window gives the window another size, and the page another scheme of colours: light or dark.
func (b *Browser) Window(width, height int, colours string) {
	b.T.Helper()
	b.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 700}, nil)
	b.Call("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": colours}}}, nil)
	b.Settle()
}

// Screenshot writes what the window shows into NAME.png in the directory that SCREENSHOTS names, if it does.
func (b *Browser) Screenshot(name string) {
	b.T.Helper()
	dir := os.Getenv("SCREENSHOTS")
	if dir == "" {
		return
	}
	var shot struct{ Data []byte }
	b.Call("Page.captureScreenshot", nil, &shot)
	if err := os.WriteFile(filepath.Join(dir, name+".png"), shot.Data, 0o644); err != nil {
		b.T.Fatal(err)
	}
}
