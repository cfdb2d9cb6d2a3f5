package suspect

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/internal/human"
	"dlm/cmd/internal/redact"
)

// A Slip is a probable mistake.
type Slip struct {
	Problem string
	Meant   []string // the arguments of the corrected line, which need not parse; nil if unknown
}

// Find returns the most likely slip in the arguments of dlm, which have selected cmd.
func Find(cmd *cobra.Command, args []string) (_ Slip, found bool) {
	l := readLine(cmd, args)
	for _, check := range []func(line) (Slip, bool){
		flagAsValue, fileAsLock, verbAsClient,
	} {
		if slip, found := check(l); found {
			return slip, true
		}
	}
	return Slip{}, false
}

// flagAsValue finds `dlm revoke x --why --now`, in which one flag has swallowed the next.
func flagAsValue(l line) (Slip, bool) {
	for i, word := range l.words[:l.end] {
		flag := l.valueOf[i]
		if flag == nil || !strings.HasPrefix(flag.Value.Type(), "string") || cmdline.LastFlag(l.cmd.Flags(), word) == nil {
			continue
		}
		problem := fmt.Sprintf("%s is the value of --%s here, and has no effect as a flag", word, flag.Name)
		return Slip{Problem: problem, Meant: l.with(i, strings.ToUpper(flag.Name))}, true
	}
	return Slip{}, false
}

// fileAsLock finds `dlm append journal.log journal`, which creates another file under another lock.
func fileAsLock(l line) (Slip, bool) {
	if l.cmd.Name() != "append" || len(l.arguments) != 2 {
		return Slip{}, false
	}
	lock, file := l.arguments[0], l.arguments[1]
	extensions := []string{".log", ".txt", ".csv", ".json", ".jsonl"}
	if !slices.Contains(extensions, path.Ext(l.words[lock])) || path.Ext(l.words[file]) != "" {
		return Slip{}, false
	}
	meant := slices.Clone(l.words)
	meant[lock], meant[file] = meant[file], meant[lock]
	problem := fmt.Sprintf("%s looks like a file, but the lock comes first", human.Printable(l.words[lock]))
	return Slip{Problem: problem, Meant: meant}, true
}

// verbAsClient finds `dlm rights token list`, which creates a token for a client called list.
func verbAsClient(l line) (Slip, bool) {
	if cmdline.SubcommandName(l.cmd) != "rights token" || len(l.arguments) != 1 {
		return Slip{}, false
	}
	i := l.arguments[0]
	slip := Slip{Problem: fmt.Sprintf("%s is no subcommand here, but the name of a client", l.words[i])}
	switch l.words[i] {
	case "list", "ls", "show":
		slip.Meant = []string{"rights"}
	case "help", "create", "new", "add":
		slip.Meant = []string{"rights", "token", "--help"}
	case "revoke", "withdraw", "delete", "remove", "rm":
		slip.Meant = []string{"rights", "withdraw", "NAME"}
	}
	return slip, slip.Meant != nil
}

// variables are those that take a file, a number or an address.
var variables = []string{"DLM_TOKEN", "DLM_TOKEN_FILE", "DLM_SESSION", "DLM_SERVER", "DLM_CA", "DLM_CERT", "DLM_KEY"}

// MisplacedToken returns advice if dlm has been given an access token where it takes none, or else "".
func MisplacedToken(cmd *cobra.Command, args []string) string {
	const advice = " contains an access token. dlm reads one only from the file that --token-file or " +
		"DLM_TOKEN_FILE names; --token and DLM_TOKEN are fencing tokens."
	l := readLine(cmd, args)
	for i, word := range args[:l.end] {
		stored := l.isText(i) && cmd.Name() == "append"
		if redact.HasToken(word) && !stored {
			return "The command line" + advice
		}
	}
	for _, name := range variables {
		if redact.HasToken(os.Getenv(name)) {
			return name + advice
		}
	}
	return ""
}
