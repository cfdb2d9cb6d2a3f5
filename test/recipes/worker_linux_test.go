package recipes

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"dlm/test/kit/children"
)

// Under the name of GitHub's worker, the test binary is a model of it. envWorkflow has its steps.
const (
	workerName  = "Runner.Worker"
	envWorkflow = "RECIPES_WORKFLOW"
)

// A workflowStep is a step of a GitHub job. For the model, Uses is the action's directory.
type workflowStep struct {
	Uses string            `json:"uses,omitempty"`
	With map[string]string `json:"with,omitempty"`
	Run  string            `json:"run,omitempty"`
}

// worker runs steps until one fails or SIGINT cancels the job, and then the post steps.
type worker struct {
	env       []string
	cancelled chan os.Signal
}

func beWorker() {
	var steps []workflowStep
	if err := json.Unmarshal([]byte(os.Getenv(envWorkflow)), &steps); err != nil {
		panic(err)
	}
	tracking := fmt.Sprint("RUNNER_TRACKING_ID=", os.Getenv("RUNNER_TEMP"))
	w := worker{env: append(os.Environ(), tracking, "GITHUB_ACTIONS=true"), cancelled: make(chan os.Signal, 1)}
	signal.Notify(w.cancelled, syscall.SIGINT)
	succeeded := true
	var posts []func() bool
	for _, step := range steps {
		if succeeded = succeeded && len(w.cancelled) == 0; !succeeded {
			break
		}
		if step.Run != "" {
			succeeded, _ = w.run(nil, "bash", "-ec", step.Run+"\nexit")
			continue
		}
		var env []string
		for name, value := range step.With {
			env = append(env, "INPUT_"+strings.ToUpper(name)+"="+value)
		}
		var state []string
		succeeded, state = w.run(env, "node", filepath.Join(step.Uses, "main.mjs"))
		for _, saved := range state {
			env = append(env, "STATE_"+saved)
		}
		posts = append([]func() bool{func() bool {
			ok, _ := w.run(env, "node", filepath.Join(step.Uses, "post.mjs"))
			return ok
		}}, posts...)
	}
	w.cancelled = nil
	for _, post := range posts {
		succeeded = post() && succeeded
	}
	children.KillAllWith(tracking)
	if !succeeded {
		os.Exit(1)
	}
	os.Exit(0)
}

// run runs a step, and returns the state that it has saved. A cancellation signals only its first process.
func (w *worker) run(env []string, argv ...string) (succeeded bool, state []string) {
	dir, err := os.MkdirTemp(os.Getenv("RUNNER_TEMP"), "step")
	if err != nil {
		panic(err)
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(append(env, w.env...), "GITHUB_ENV="+dir+"/env", "GITHUB_STATE="+dir+"/state")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Start(); err != nil {
		panic(err)
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(exited)
	}()
	select {
	case <-exited:
		succeeded = cmd.ProcessState.Success()
	case <-w.cancelled:
		for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL} {
			_ = cmd.Process.Signal(sig)
			waitAtMost(time.Second, exited)
		}
		<-exited
	}
	w.env = append(w.env, readAssignments(dir+"/env")...)
	return succeeded, readAssignments(dir + "/state")
}

var assignment = regexp.MustCompile(`^(\w+)(=|<<)(.*)\n`)

// readAssignments returns the variables in one of the runner's files, as NAME=VALUE.
func readAssignments(file string) (all []string) {
	content, _ := os.ReadFile(file)
	for rest := string(content); rest != ""; {
		m := assignment.FindStringSubmatch(rest)
		value := m[3]
		rest = rest[len(m[0]):]
		if m[2] == "<<" {
			value, rest, _ = strings.Cut(rest, "\n"+m[3]+"\n")
		}
		all = append(all, m[1]+"="+value)
	}
	return all
}
