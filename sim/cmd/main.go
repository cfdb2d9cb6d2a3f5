// Sim is the simulator's command-line program.
//
//	sim run -seed=N                run one seed (or -plan=FILE) and print the result
//	sim draw -seed=N -html=FILE    run one seed and draw its timeline
//	sim soak -seeds=A-B            run many seeds on all cores
//
// Each subcommand lists its flags with -help. The default subcommand is soak.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"dlm/sim/run"
)

const usage = `usage: sim VERB [flags]
  run    run one seed or plan and say what came of it
  draw   run one seed or plan and draw it as an HTML file
  soak   run many seeds on all cores
'sim VERB -help' lists the flags of a verb.
`

// Exit codes of the subcommands.
const (
	exitOK          = 0
	exitFailed      = 1   // a guarantee was violated
	exitUsage       = 2   // invalid arguments, or a problem with a file
	exitInterrupted = 130 // a soak was stopped and can be resumed
)

func main() {
	run.ServeIfAsked()
	os.Exit(dispatch(os.Args[1:], os.Stdout, os.Stderr))
}

func dispatch(args []string, out, errs io.Writer) int {
	verb := "soak"
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		verb, args = args[0], args[1:]
	}
	switch verb {
	case "run", "draw":
		return replayCommand(verb, args, out, errs)
	case "soak":
		return soakCommand(args, out, errs)
	case "help":
		fmt.Fprint(out, usage)
		return exitOK
	}
	fmt.Fprintf(errs, "sim: there is no verb %q\n%s", verb, usage)
	return exitUsage
}

// parse parses a subcommand's flags. If ok is false, the program must exit with code.
func parse(f *flag.FlagSet, args []string, errs io.Writer) (code int, ok bool) {
	f.SetOutput(errs)
	switch err := f.Parse(args); {
	case err == flag.ErrHelp:
		return exitOK, false
	case err != nil:
		return exitUsage, false
	case f.NArg() > 0:
		fmt.Fprintf(errs, "%s: %q is one argument too many: everything is given by flags, see -help\n",
			f.Name(), f.Arg(0))
		return exitUsage, false
	}
	return exitOK, true
}
