package processtest

import (
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dlm/cmd/dlm/internal/program"
	"dlm/test/kit/testsize"
)

var (
	slipCount = flag.Int("slips", 40, "how many slips TestSlips runs; 0 means all")
	slipSeed  = flag.Uint64("slip-seed", 1, "selects the slips of TestSlips, and its access token")
	slipMatch = flag.String("slip-match", "", "a regular expression that the slips of TestSlips must match")
)

// manualLines returns the arguments of each line of the manual's code blocks that runs dlm.
func manualLines(t *testing.T) (lines [][]string) {
	pages, _ := filepath.Glob("../../../docs/*.md")
	for _, page := range append(pages, "../../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range codeBlock.FindAllString(string(text), -1) {
			for _, m := range runOfDLM.FindAllStringSubmatch(block, -1) {
				if words := confined(shellWords(m[1])); len(words) > 0 && !endless.MatchString(m[1]) {
					lines = append(lines, words)
				}
			}
		}
	}
	slices.SortFunc(lines, slices.Compare)
	return slices.CompactFunc(lines, slices.Equal)
}

var (
	codeBlock = regexp.MustCompile("(?s)```(?:sh|bash)\n.*?```")
	runOfDLM  = regexp.MustCompile(`(?m)(?:^ *|\$\(|&& |\| )dlm (.*)`)
	endless   = regexp.MustCompile(`^bench|--watch|--follow| -[fw]\b`)
	shellWord = regexp.MustCompile(`^ *((?:'[^']*'|"[^"]*"|[^ '"|;&<>()#])+)`)
	quotes    = regexp.MustCompile(`'([^']*)'|"([^"]*)"`)
	hostPort  = regexp.MustCompile(`:\d+$`)
)

// shellWords splits a simple command into words. It stops at the first operator or comment.
func shellWords(text string) (words []string) {
	for m := shellWord.FindStringSubmatch(text); m != nil; m = shellWord.FindStringSubmatch(text) {
		words = append(words, quotes.ReplaceAllString(m[1], "$1$2"))
		text = text[len(m[0]):]
	}
	return words
}

// confined removes from a line whatever a slip could turn against anything but the test's own server
// and directory: the flags that take an address, addresses, and paths that lead elsewhere.
func confined(words []string) (safe []string) {
	for i := 0; i < len(words); i++ {
		word := words[i]
		name, _, attached := strings.Cut(word, "=")
		switch {
		case slices.Contains([]string{"--server", "--admin", "--cluster"}, name):
			if !attached {
				i++
			}
		case hostPort.MatchString(word):
			safe = append(safe, "some-member")
		case i > 0 && words[i-1] == "--wait": // for voters that never come
			safe = append(safe, "300ms")
		default:
			safe = append(safe, strings.NewReplacer("..", "up", "=/", "=").Replace(strings.TrimLeft(word, "/")))
		}
	}
	return safe
}

// slip is a line of the manual with one mistake.
type slip struct {
	kind          string
	manual, words []string
}

func (s slip) String() string { return fmt.Sprintf("%s: dlm %+q", s.kind, s.words) }

// slipsOf returns every slip of a line.
func slipsOf(line []string, secret string) (all []slip) {
	add := func(kind string, i, removed int, inserted ...string) {
		words := slices.Replace(slices.Clone(line), i, i+removed, inserted...)
		if !slices.Equal(words, line) {
			all = append(all, slip{kind, line, words})
		}
	}
	last := len(line) - 1
	for i, word := range line {
		add("drop", i, 1)
		add("secret", i, 1, secret)
		add("quotes", i, 1, strings.Fields("“"+word+"”")...)
		add("dash", i, 1, strings.NewReplacer("--", "—", "-", "–").Replace(word))
		if i < last {
			add("swap", i, 2, line[i+1], word)
			add("space", i, 2, word+"\u00a0"+line[i+1])
		}
		if i < last-1 {
			add("misplace", i, len(line)-i, append(slices.Clone(line[i+1:]), word)...)
		}
	}
	add("return", last, 1, line[last]+"\r")
	add("prompt", 0, 0, "$", "dlm")
	add("prompt", last+1, 0, "$")
	add("secret", last+1, 0, secret)
	add("secret", 0, 0, "--token-file", secret)
	return all
}

// outcome is what a run of dlm has printed.
type outcome struct {
	code             int
	stdout, terminal string
}

// atTerminal runs a script whose standard error is a terminal. Only dlm's messages are of interest,
// so a script that does not end is killed.
func atTerminal(t *testing.T, addr, script string, args ...string) outcome {
	t.Helper()
	master, terminal := jobRun{t: t}.openTerminal()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-c", script, "bash"}, args...)...)
	var stdout strings.Builder
	cmd.Dir = t.TempDir()
	cmd.Env = environment(addr, "HOME="+cmd.Dir, "XDG_CONFIG_HOME="+cmd.Dir)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, terminal, 3*time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err := cmd.Start()
	_ = terminal.Close()
	if err != nil {
		t.Fatal(err)
	}
	shown, _ := io.ReadAll(master) // it ends with EIO
	_ = cmd.Wait()
	return outcome{cmd.ProcessState.ExitCode(), stdout.String(), strings.ReplaceAll(string(shown), "\r\n", "\n")}
}

// standIns replaces PATH, so that a word that slips into the place of a job runs no real program.
const standIns = `mkdir bin
printf '#!/bin/sh\n' >bin/true; chmod +x bin/true
for p in bin/sh bin/echo bin/sleep report.sh deploy migrate read-it; do ln bin/true $p; done
echo '* operate' >rights.txt
dlm=$(command -v dlm); PATH=$PWD/bin
`

// run runs a slip against a server of its own, in the state that the manual's line expects.
func (s slip) run(t *testing.T) outcome {
	addr, _ := startServer(t)
	setUp := prelude[s.manual[0]]
	if len(s.manual) > 1 && setUp == "" {
		setUp = prelude[s.manual[0]+" "+s.manual[1]]
	}
	if s.manual[0] == "acquire" || s.manual[0] == "append" { // they would wait for a lock of the prelude
		setUp = ""
	}
	const numbers = `set -- "${@//3652135817330689/$DLM_TOKEN}"; set -- "${@//3933610794022698/$DLM_SESSION}"` + "\n"
	return atTerminal(t, addr, "{ :\n"+setUp+"\n} >/dev/null 2>&1\n"+standIns+numbers+`exec "$dlm" "$@"`, s.words...)
}

var proposal = regexp.MustCompile(`(?m)'dlm ([^']*)'|^  dlm (.*)$`)

// checkProposals parses each command that a message proposes. A subcommand's name alone is a mention.
func checkProposals(t *testing.T, message string) {
	t.Helper()
	for _, m := range proposal.FindAllStringSubmatch(message, -1) {
		words := shellWords(m[1] + m[2])
		_, rest, err := program.Commands(version).Find(words)
		mention := err == nil && m[2] == "" && len(rest) == 0
		if !mention && !program.Parses(words) {
			t.Errorf("the proposed %s does not parse:\n%s", m[0], message)
		}
	}
}

// No slip in a line of the manual prints a secret, and every command that dlm proposes parses. With -v,
// the test lists the slips that succeed without a warning.
func TestSlips(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(*slipSeed, 0))
	key := make([]byte, 32)
	for i := range key {
		key[i] = byte(random.Uint32())
	}
	secret := "dlm_" + base64.RawURLEncoding.EncodeToString(key)
	var all []slip
	for _, line := range manualLines(t) {
		all = append(all, slipsOf(line, secret)...)
	}
	if len(all) < 1000 {
		t.Fatalf("the manual yields only %d slips", len(all))
	}
	selected := regexp.MustCompile(*slipMatch)
	all = slices.DeleteFunc(all, func(s slip) bool { return !selected.MatchString(s.String()) })
	t.Logf("%d slips", len(all))
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	if *slipCount > 0 {
		all = all[:min(*slipCount, len(all))]
	}
	for i, s := range all {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			if i >= 10 {
				testsize.Slow(t)
			}
			t.Parallel()
			got := s.run(t)
			printed := got.terminal
			if !s.printsForPrograms() {
				printed += got.stdout
			}
			if strings.Contains(printed, secret[8:28]) || strings.Contains(printed, "goroutine ") {
				t.Errorf("%s\nprints the secret, or crashes:\n%s", s, printed)
			}
			checkProposals(t, got.terminal)
			if got.code == 0 && !strings.Contains(got.terminal, "warning") {
				t.Logf("silent %s", s)
			}
		})
	}
}

// printsForPrograms reports whether standard output must carry names exactly as they were given.
func (s slip) printsForPrograms() bool {
	return slices.Contains(s.words, "json") || slices.Contains(s.words, "--export")
}
