package run

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"dlm/sim/plan"
)

// serveEnv makes a program that calls ServeIfAsked a child of a Pool.
const serveEnv = "DLM_SIM_SERVE"

// onlyEnv lists the guarantees whose violation ends a child's run. Empty means all.
const onlyEnv = "DLM_SIM_ONLY"

// ServeIfAsked serves seeds and exits if a Pool started this process. Otherwise it returns. Call it
// at the start of main or TestMain.
func ServeIfAsked() {
	if os.Getenv(serveEnv) == "" {
		return
	}
	// A stop signal reaches the whole process group. The parent handles it, and closes the child's
	// input.
	signal.Ignore(os.Interrupt, syscall.SIGTERM)
	if err := Serve(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "sim:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Serve reads one seed per line until the input ends. It runs each, and writes its Result as a line
// of JSON.
func Serve(in io.Reader, out io.Writer) error {
	lines := bufio.NewScanner(in)
	enc := json.NewEncoder(out)
	only := strings.Fields(os.Getenv(onlyEnv))
	for lines.Scan() {
		seed, err := strconv.ParseUint(strings.TrimSpace(lines.Text()), 10, 64)
		if err != nil {
			return fmt.Errorf("want a seed a line: %w", err)
		}
		if err := enc.Encode(runOnly(plan.Expand(seed), nil, only)); err != nil {
			return err
		}
	}
	return lines.Err()
}
