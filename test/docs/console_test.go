package docs

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "write what the programs print into the console blocks")

// A step is a command of a console block, which follows "$ ", and the output below it. The command
// must succeed, unless its comment says "exit code N". A line "..." stands for any lines.
type step struct{ command, output string }

var (
	prompt   = regexp.MustCompile(`(?m)^\$ `)
	exitCode = regexp.MustCompile(`#.*exit code (\d+)`)
	// These commands change nothing, so they are repeated until background jobs have caught up.
	observes = regexp.MustCompile(`^(head|dlm (locks|history|members))\b`)
)

func steps(text string) (all []step) {
	for _, part := range prompt.Split(text, -1)[1:] {
		command, output, _ := strings.Cut(part, "\n")
		all = append(all, step{command, output})
	}
	return all
}

// masks replace whatever differs between runs, in this order.
var masks = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`(?m)^(dlm: waiting .* so far|Next: check the slow disk) .*\n`), ""},
	{regexp.MustCompile(`\d{4}[-/]\d\d[-/]\d\d \d\d:\d\d:\d\d`), "TIME"},
	{regexp.MustCompile(`\b([0-9a-f]{16}){1,2}\b`), "ID"},
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "ADDRESS"},
	{regexp.MustCompile(`ADDRESS +(leader|voter)`), "ADDRESS VOTER"},
	{regexp.MustCompile(`(?m) [\w.@-]+/\d+( |$|")`), " PROCESS "},
	{regexp.MustCompile(`\d+ +\d+ +[\d.]+\w+ free.* ID`), "POSITION LAG DISK VERSION ID"},
	{regexp.MustCompile(`\b(\d[\d.]*(ms|s|m|h))+\b`), "DURATION"},
	{regexp.MustCompile(` +`), " "},
	{regexp.MustCompile(`(?m) $`), ""},
}

func masked(text string) string {
	for _, m := range masks {
		text = m.pattern.ReplaceAllString(text, m.with)
	}
	return text
}

func (s step) shows(output string) bool {
	pattern := ""
	for line := range strings.Lines(masked(s.output)) {
		if line == "...\n" {
			pattern += `(.*\n)*`
		} else {
			pattern += regexp.QuoteMeta(line)
		}
	}
	return regexp.MustCompile("^" + pattern + "$").MatchString(masked(output))
}

// How often a command is repeated while background jobs catch up.
const (
	polls        = 600
	pollInterval = 100 * time.Millisecond
)

var errJobEnded = errors.New("the background job has ended")

// terminal is one shell, so variables and background jobs last from block to block.
type terminal struct {
	t       *testing.T
	in      io.Writer
	codes   *bufio.Scanner
	outputs string
	count   int
	after   func(command string) // does what the page asks for in words
}

func newTerminal(t *testing.T, dir, addr string) *terminal {
	term := &terminal{t: t, outputs: t.TempDir(), after: func(string) {}}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail")
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.Env = append(os.Environ(), "DLM_SERVER="+addr, "TZ=UTC", "no_proxy=127.0.0.1",
		"PATH="+filepath.Join(dir, "bin")+":"+os.Getenv("PATH"))
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait()
	})
	term.in, term.codes = in, bufio.NewScanner(out)
	return term
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run returns a command's output, and checks its exit code.
func (term *terminal) run(command string) string {
	term.t.Helper()
	term.count++
	file := term.lastOutputFile()
	fmt.Fprintf(term.in, "{ %s\n} </dev/null >'%s' 2>&1; echo $?\n", command, file)
	term.codes.Scan()
	output, err := os.ReadFile(file)
	check(term.t, err)
	want := "0"
	if m := exitCode.FindStringSubmatch(command); m != nil {
		want = m[1]
	}
	if got := term.codes.Text(); got != want {
		term.t.Fatalf("$ %s\n%sexit code %q, want %s", command, output, got, want)
	}
	return string(output)
}

func (term *terminal) lastOutputFile() string {
	return filepath.Join(term.outputs, fmt.Sprint(term.count))
}

// startJob runs a command that ends in "&", and returns what it prints until it has reached a lock.
func (term *terminal) startJob(command string) (string, error) {
	term.run(command)
	file := term.lastOutputFile()
	err := term.awaitJob(strings.TrimSpace(term.run("echo $!")))
	output, readErr := os.ReadFile(file)
	return string(output), errors.Join(err, readErr)
}

// awaitJob waits until a process holds or awaits a lock. A session's label ends with its process ID.
func (term *terminal) awaitJob(pid string) error {
	label := regexp.MustCompile(`(/| pid )` + pid + `"`)
	locks := ""
	for range polls {
		if locks = term.run("dlm locks -o json"); label.MatchString(locks) {
			return nil
		}
		if term.run("kill -0 "+pid+" || echo ended") != "" {
			return errJobEnded
		}
		time.Sleep(pollInterval)
	}
	return fmt.Errorf("process %s neither holds nor awaits a lock:\n%s", pid, locks)
}

// perform runs a step at a reader's pace: a background job holds or awaits its lock before the
// next command.
func (term *terminal) perform(s step) string {
	if strings.HasSuffix(s.command, "&") {
		output, err := term.startJob(s.command)
		if err != nil {
			term.t.Fatalf("$ %s\n%s%v", s.command, output, err)
		}
		return output
	}
	if *update { // there is no right output to wait for
		time.Sleep(time.Second)
		return term.run(s.command)
	}
	output := term.run(s.command)
	for attempts := polls; attempts > 0 && observes.MatchString(s.command) && !s.shows(output); attempts-- {
		time.Sleep(pollInterval)
		output = term.run(s.command)
	}
	return output
}

// follow runs the console blocks of a page, and compares their output.
func (term *terminal) follow(page string, transcripts []string) {
	if len(transcripts) == 0 {
		term.t.Fatalf("%s has no console block", page)
	}
	for _, transcript := range transcripts {
		actual, differs := "", false
		for _, s := range steps(transcript) {
			output := term.perform(s)
			differs = differs || !s.shows(output)
			if s.shows(output) && strings.Contains(s.output, "...\n") {
				output = s.output
			}
			actual += "$ " + s.command + "\n" + output
			term.after(s.command)
		}
		if *update { // all blocks, so that the page's tokens come from one run
			text := strings.Replace(read(term.t, page), transcript, actual, 1)
			check(term.t, os.WriteFile(filepath.Join(root, page), []byte(text), 0o644))
		} else if differs {
			term.t.Fatalf("%s shows\n%s\nbut the programs print (-update writes that)\n%s", page, transcript, actual)
		}
	}
}

func TestTerminalAwaitsTheJobThatItStarted(t *testing.T) {
	t.Parallel()
	dir := binaries(t)
	p := startProcess(t, filepath.Join(dir, "bin"), filepath.Join(t.TempDir(), "data"), freePort(t))
	term := newTerminal(t, dir, p.addr)
	term.perform(step{command: "dlm lock a -- sleep 600 &"})

	// The second job ends the first before it takes its own lock, so the number of holders never rises.
	term.run("first=$!")
	term.perform(step{command: `(kill $first; while dlm locks | grep held; do :; done; exec dlm lock b -- sleep 600) &`})
	term.run("dlm lock b --try -- true # exit code 71")

	if _, err := term.startJob("dlm lock b --try -- true &"); !errors.Is(err, errJobEnded) {
		t.Errorf("a job that gets no lock: got %v, want %v", err, errJobEnded)
	}
}

func TestWrongOutputIsFound(t *testing.T) {
	s := step{output: "...\ngpus  held  3683612663541761  slot 0  in 28s  train vm/22\n"}
	for output, want := range map[string]bool{
		"LOCK\ngpus held 3683612663549999 slot 0 in 1m2s train a.example/7\n": true,
		"gpus waiting 3683612663541761 slot 0 in 28s train vm/22\n":           false,
		"gpus held 3683612663541761 slot 1 in 28s train vm/22\n":              false,
		"gpus held - slot 0 in 28s train vm/22\n":                             false,
		"gpus held 3683612663541761 slot 0 in 28s train vm/22\nmore\n":        false,
		"": false,
	} {
		if got := s.shows(output); got != want {
			t.Errorf("%q: got %v, want %v", output, got, want)
		}
	}
}
