package processtest

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/program"
	"dlm/cmd/internal/help/helptest"
	"dlm/test/kit/ports"
	"dlm/test/kit/testsize"
)

// allCommands includes those that cobra adds when it runs.
func allCommands() []*cobra.Command {
	root := program.Commands(version)
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	return helptest.Commands(root)
}

func TestHelpScreens(t *testing.T) {
	t.Parallel()
	for _, cmd := range allCommands() {
		t.Run(cmd.CommandPath(), func(t *testing.T) {
			path := strings.Fields(cmd.CommandPath())[1:]
			short := printedBy(t, slices.Concat(path, []string{"-h"}))
			helptest.Check(t, cmd, short, printedBy(t, slices.Concat([]string{"help"}, path)))
			if long := printedBy(t, slices.Concat(path, []string{"--help"})); long != short {
				t.Errorf("--help differs from -h:\n%s", long)
			}
			limit := 60
			if !cmd.HasParent() {
				limit = 50
			}
			if lines := strings.Count(short, "\n"); lines > limit {
				t.Errorf("%d lines, want at most %d:\n%s", lines, limit, short)
			}
			if strings.Contains(short, "Other flags:") {
				t.Errorf("add the new flag to flagGroups:\n%s", short)
			}
		})
	}
}

// printedBy runs a command line that only prints help.
func printedBy(t *testing.T, args []string) string {
	t.Helper()
	var out strings.Builder
	root := program.Commands(version)
	root.PersistentPreRunE = nil
	root.SetOut(&out)
	root.SetArgs(args)
	if err := root.Execute(); err != nil {
		t.Fatalf("dlm %q: %v", args, err)
	}
	return out.String()
}

// listedCodes returns the exit codes that the help of a subcommand lists.
func listedCodes(subcommand string) (codes []string) {
	for _, c := range exit.Of(subcommand) {
		codes = append(codes, c.Code)
	}
	return codes
}

// exitUnlisted is a code that no test expects.
const exitUnlisted = 97

// requireListed fails any test in which dlm exits with a code that its help does not list.
func requireListed(args []string, code int) int {
	if code <= exitUsage || code > exitSignal {
		return code // every list has those
	}
	cmd, _, err := program.Commands(version).Find(args)
	if err != nil || cmd.Name() == "lock" { // it passes on any code
		return code
	}
	if listed := listedCodes(cmdline.SubcommandName(cmd)); listed != nil && !slices.Contains(listed, strconv.Itoa(code)) {
		fmt.Fprintf(os.Stderr, "%s exits with %d, but its help lists only %v\n", cmd.CommandPath(), code, listed)
		return exitUnlisted
	}
	return code
}

// validArguments has the arguments with which a subcommand gets as far as contacting a server.
var validArguments = map[string]string{
	"rights add": "alice operate",
	"lock":       "a -- true", "acquire": "a --ttl 1m", "renew": "a --session 1", "change": "a --session 1 --shared",
	"release": "a --session 1", "check": "a 1", "append": "a f --data x", "cat": "f", "rm": "f", "revoke": "a",
	"members remove": "m", "members keep": "m", "members replace": "m n", "backup": "b",
	"pools apply": "pool.yaml", "pools set": "p --size 1", "pools disable": "p 0", "pools enable": "p 0", "pools rm": "p",
	"rights set": "rights.txt", "rights test": "- operate", "rights token": "ci", "rights withdraw": "ci",
	"mark": "--clean", "limits set": "default-ttl 1m", "env": "c", "members recover": "d", "members set-aside": "d",
	"restore": "b --check", "certs issue": "n", "debug wal": "d",
}

// provocations has a script for each exit code that only some subcommands list, by subcommand and code.
// Its last command must exit with that code, after provocationSetup. It is empty if no short script does.
var provocations = map[string]string{
	"lock 70":             `dlm lock a -- sh -c 'dlm revoke a; exec sleep 600'`,
	"lock 71":             `dlm lock held --try -- true`,
	"lock 73":             `dlm lock a --pool -- true`,
	"lock 126":            `dlm lock a -- ./pool.yaml`,
	"lock 127":            `dlm lock a -- ./none`,
	"acquire 70":          `dlm acquire a --session 1`,
	"acquire 71":          `dlm acquire held --ttl 30s --try`,
	"acquire 73":          `dlm acquire a --ttl 30s --pool`,
	"renew 70":            `dlm renew a --session 1`,
	"change 70":           `dlm change a --session 1 --shared`,
	"change 71":           `eval "$(dlm acquire read --ttl 30s --shared --export)"; dlm change --exclusive --try`,
	"change 73":           `eval "$(dlm acquire a --ttl 30s --export)"; dlm change --pool`,
	"release 70":          `dlm release a --session 1`,
	"mark 70":             `DLM_LOCK=a DLM_TOKEN=1 DLM_HOLD=./none dlm mark --clean`,
	"check 70":            `dlm check a 1`,
	"append 70":           `dlm append a f --session 1 --data x`,
	"append 71":           `dlm append held g --try --data x`,
	"cat 73":              `dlm cat none`,
	"rm 70":               `dlm rm f --session 1`,
	"rm 71":               `dlm rm f --try`,
	"rm 73":               `dlm rm none`,
	"members remove 73":   `dlm members remove none`,
	"members keep 73":     ``, // it needs a second member
	"members replace 73":  `dlm members replace none other`,
	"members transfer 73": `dlm members transfer none`,
	"revoke 73":           `dlm revoke a`,
	"pools 73":            `dlm pools none`,
	"pools apply 71":      `dlm pools apply pool.yaml`,
	"pools set 71":        `dlm pools set read --size 1`,
	"pools set 73":        ``, // the pool must vanish between two reads
	"pools disable 71":    `dlm pools disable p 0 --wait 1s`,
	"pools disable 73":    `dlm pools disable none 0`,
	"pools enable 73":     `dlm pools enable none 0`,
	"pools rm 71":         `dlm pools rm p`,
	"rights set 73":       `printf '# version 9\nalice operate\n' | dlm rights set - --yes`,
	"rights withdraw 73":  `dlm rights withdraw none`,
	"backup 73":           `dlm backup b --data .`,
	"restore 74":          `dlm backup b; truncate -s -1 b; dlm restore b --check`,
	"debug wal 73":        `dlm debug wal .`,
	"cat 74":              ``, // these three need a corrupt data directory
	"backup 74":           ``,
	"debug wal 74":        ``,
}

const provocationFiles = `echo '{pool: p, slots: [{name: a}]}' >pool.yaml; echo 'alice operate' >rights.txt; `

const provocationSetup = provocationFiles + `dlm append held f --data x; dlm acquire held --ttl 1h
dlm acquire read --shared --ttl 1h; dlm pools set p --size 1; dlm acquire p --pool --ttl 1h
`

// requireListed shows that the lists are complete. This test shows that they have nothing else, except
// for the codes that need permissions or a full disk.
func TestListedExitCodesOccur(t *testing.T) {
	t.Parallel()
	for _, cmd := range allCommands() {
		verb := cmdline.SubcommandName(cmd)
		if !cmd.Runnable() || verb == "help" || verb == "debug" || strings.HasPrefix(verb, "completion") {
			continue
		}
		listed := listedCodes(verb)
		if listed == nil {
			t.Errorf("%s lists no exit codes", cmd.CommandPath())
		}
		t.Run(verb+" without a server", func(t *testing.T) {
			testsize.Slow(t)
			t.Parallel()
			script := provocationFiles + "dlm --connect-timeout 100ms " + verb + " " + validArguments[verb]
			closed, err := ports.Reserve()
			if err != nil {
				t.Fatal(err)
			}
			code, out := shell(t, closed.String(), t.TempDir(), script)
			if (code == exitUnreachable) != slices.Contains(listed, strconv.Itoa(exitUnreachable)) {
				t.Errorf("exit code %d, but the help lists %v:\n%s", code, listed, out)
			}
		})
		for _, code := range listed {
			if slices.Contains([]string{"0", "1", "2", "72", "75", "76", "128+N"}, code) {
				continue
			}
			script, ok := provocations[verb+" "+code]
			if !ok {
				t.Errorf("dlm %s lists the exit code %s: add it to provocations", verb, code)
			}
			if script == "" {
				continue
			}
			t.Run(verb+" "+code, func(t *testing.T) {
				testsize.Slow(t)
				t.Parallel()
				addr, _ := startServer(t)
				if got, out := shell(t, addr, t.TempDir(), provocationSetup+script); strconv.Itoa(got) != code {
					t.Errorf("%s\nexit code %d, want %s:\n%s", script, got, code, out)
				}
			})
		}
	}
}
