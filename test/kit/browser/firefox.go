package browser

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// firefoxPatience only ends a test that hangs.
const firefoxPatience = 3 * time.Minute

// Firefox is a headless Firefox. It takes WebDriver commands over its own protocol, Marionette, in
// which a message is its length, a colon and JSON.
type Firefox struct {
	t       *testing.T
	conn    net.Conn
	replies *bufio.Reader
	lastID  int
}

// StartFirefox starts a browser that has imported this CA certificate. It fails the test if Firefox
// or certutil is missing.
func StartFirefox(t *testing.T, caFile string) *Firefox {
	t.Helper()
	program, err := exec.LookPath("firefox-esr")
	if err != nil {
		program, err = exec.LookPath("firefox")
	}
	if err != nil {
		t.Fatal("Firefox is missing (Debian: apt-get install firefox-esr)")
	}
	f := &Firefox{t: t}
	profile := t.TempDir()
	f.importCA(profile, caFile)
	f.writePreferences(profile)

	// System access lets Errors read the browser's console.
	cmd := exec.Command(program, "--headless", "--marionette", "--remote-allow-system-access", "--profile", profile)
	cmd.Env = []string{"HOME=" + profile, "PATH=" + os.Getenv("PATH")}
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.WaitDelay = time.Minute // for its child processes, which share the output
	f.check(cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("Firefox printed:\n%.4000s", &output)
		}
	})
	f.connect(profile)
	return f
}

func (f *Firefox) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal("Firefox:", err)
	}
}

func (f *Firefox) importCA(profile, caFile string) {
	for _, args := range [][]string{{"-N", "--empty-password"}, {"-A", "-n", "test", "-t", "C,,", "-i", caFile}} {
		out, err := exec.Command("certutil", append(args, "-d", "sql:"+profile)...).CombinedOutput()
		if err != nil {
			f.t.Fatalf("certutil (Debian: apt-get install libnss3-tools): %v\n%s", err, out)
		}
	}
}

// writePreferences keeps Firefox on this machine: all requests but those for loopback go to a proxy
// that refuses them.
func (f *Firefox) writePreferences(profile string) {
	proxy := httptest.NewServer(http.NotFoundHandler())
	f.t.Cleanup(proxy.Close)
	address := proxy.Listener.Addr().(*net.TCPAddr)
	var text []byte
	for name, value := range map[string]any{
		"marionette.port":               0,
		"network.dns.disabled":          true,
		"network.proxy.type":            1,
		"network.proxy.http":            address.IP.String(),
		"network.proxy.http_port":       address.Port,
		"network.proxy.ssl":             address.IP.String(),
		"network.proxy.ssl_port":        address.Port,
		"network.proxy.allow_bypass":    false,
		"network.proxy.failover_direct": false,
	} {
		text = fmt.Appendf(text, "user_pref(%q, %#v);\n", name, value)
	}
	f.check(os.WriteFile(filepath.Join(profile, "user.js"), text, 0o600))
}

func eventually(done func() bool) bool {
	deadline := time.Now().Add(firefoxPatience)
	for !done() {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(200 * time.Millisecond)
	}
	return true
}

func (f *Firefox) connect(profile string) {
	var port []byte
	listens := eventually(func() bool {
		port, _ = os.ReadFile(filepath.Join(profile, "MarionetteActivePort"))
		return len(port) > 0
	})
	if !listens {
		f.t.Fatal("Firefox has not started")
	}
	conn, err := net.Dial("tcp", "127.0.0.1:"+strings.TrimSpace(string(port)))
	f.check(err)
	f.t.Cleanup(func() { _ = conn.Close() })
	f.conn, f.replies = conn, bufio.NewReader(conn)
	f.receive() // the greeting
	var session struct {
		Capabilities struct{ BrowserVersion string }
	}
	f.call("WebDriver:NewSession", object{"acceptInsecureCerts": false}, &session)
	f.t.Log("Firefox", session.Capabilities.BrowserVersion)
}

type object = map[string]any

func (f *Firefox) receive() []byte {
	f.t.Helper()
	f.check(f.conn.SetReadDeadline(time.Now().Add(firefoxPatience)))
	var length int
	_, err := fmt.Fscanf(f.replies, "%d:", &length)
	f.check(err)
	text := make([]byte, length)
	_, err = io.ReadFull(f.replies, text)
	f.check(err)
	return text
}

// call sends [0, ID, command, parameters], and receives [1, ID, error, result]. result may be nil.
func (f *Firefox) call(command string, parameters object, result any) {
	f.t.Helper()
	f.lastID++
	text, err := json.Marshal([]any{0, f.lastID, command, parameters})
	f.check(err)
	_, err = fmt.Fprintf(f.conn, "%d:%s", len(text), text)
	f.check(err)
	var failure struct{ Error, Message string }
	f.check(json.Unmarshal(f.receive(), &[]any{nil, nil, &failure, result}))
	if failure.Error != "" {
		f.t.Fatalf("%s: %s: %s", command, failure.Error, failure.Message)
	}
}

// Open loads a page.
func (f *Firefox) Open(url string) {
	f.t.Helper()
	f.call("WebDriver:Navigate", object{"url": url}, nil)
}

// Reload loads the page again.
func (f *Firefox) Reload() {
	f.t.Helper()
	f.call("WebDriver:Refresh", object{}, nil)
}

// Eval evaluates a JavaScript expression into result, which may be nil.
func (f *Firefox) Eval(code string, result any) {
	f.t.Helper()
	f.call("WebDriver:ExecuteScript", object{"script": "return " + code}, &struct{ Value any }{result})
}

// Until waits for something to become true in the page.
func (f *Firefox) Until(code string) {
	f.t.Helper()
	met := eventually(func() (yes bool) {
		f.Eval("Boolean("+code+")", &yes)
		return yes
	})
	if !met {
		var text string
		f.Eval("document.body.innerText", &text)
		f.t.Fatalf("never true: %s\nerrors: %q\nthe page: %.1000s", code, f.Errors(), text)
	}
}

// ClickOn clicks in the middle of an element. It uses coordinates, which outlast a redraw.
func (f *Firefox) ClickOn(selector string) {
	f.t.Helper()
	f.Until(`document.getAnimations().every(a => a.effect.getComputedTiming().endTime === Infinity)`)
	var box struct{ X, Y, Width, Height float64 }
	f.Eval(fmt.Sprintf(`document.querySelector(%q).getBoundingClientRect()`, selector), &box)
	f.perform("pointer", []object{
		{"type": "pointerMove", "x": int(box.X + box.Width/2), "y": int(box.Y + box.Height/2)},
		{"type": "pointerDown", "button": 0},
		{"type": "pointerUp", "button": 0},
	})
}

// Submit types into what has the focus, and presses Enter.
func (f *Firefox) Submit(text string) {
	f.t.Helper()
	const enter = "\ue007"
	var actions []object
	for _, key := range text + enter {
		actions = append(actions, object{"type": "keyDown", "value": string(key)})
		actions = append(actions, object{"type": "keyUp", "value": string(key)})
	}
	f.perform("key", actions)
}

func (f *Firefox) perform(device string, actions []object) {
	f.t.Helper()
	source := object{"type": device, "id": device, "actions": actions}
	f.call("WebDriver:PerformActions", object{"actions": []object{source}}, nil)
}

// Errors returns the script errors and the violations of the content security policy that web pages
// have caused. A reload may clear them.
func (f *Firefox) Errors() (messages []string) {
	f.t.Helper()
	f.call("Marionette:SetContext", object{"value": "chrome"}, nil)
	f.Eval(`Services.console.getMessageArray()
		.filter(m => m instanceof Ci.nsIScriptError && m.logLevel === m.error && /^https?:/.test(m.sourceName))
		.map(m => m.message)`, &messages)
	f.call("Marionette:SetContext", object{"value": "content"}, nil)
	return messages
}

// Screenshot renders the window. It saves NAME.png if SCREENSHOTS names a directory.
func (f *Firefox) Screenshot(name string) {
	f.t.Helper()
	var shot struct{ Value []byte }
	f.call("WebDriver:TakeScreenshot", object{"full": false}, &shot)
	if dir := os.Getenv("SCREENSHOTS"); dir != "" {
		f.check(os.WriteFile(filepath.Join(dir, name+".png"), shot.Value, 0o644))
	}
}
