package jobowner

import (
	"errors"
	"testing"

	"dlm/cmd/dlm/internal/process/jobend"
)

// usual is dlm, the subshell of $(...), a script, and its caller.
func usual() []Process {
	in := func(pid int) jobend.Process { return jobend.Process{ID: jobend.ID{PID: pid}, Group: 5, Session: 5} }
	output := func() map[int]string { return map[int]string{stdout: "pipe:[1]"} }
	return []Process{
		{Process: in(40), Program: "/usr/bin/dlm", Pipes: output()},
		{Process: in(30), Program: "/usr/bin/bash", Pipes: output(), Forked: true},
		{Process: in(20), Program: "/usr/bin/bash", Pipes: map[int]string{}, ReadsOutput: true},
		{Process: in(10), Program: "/usr/bin/bash", Pipes: map[int]string{}, Env: []string{"HOME=/"}},
	}
}

func TestScript(t *testing.T) {
	const dlm, script, caller = 0, 2, 3
	runs := func(file string) func([]Process) {
		return func(l []Process) { l[script].Args = []string{"sh", "-e", file} }
	}
	gitLab := func(l []Process) {
		l[dlm].Env, l[script].Forked, l[script].Input = []string{"GITLAB_CI=true"}, true, "/dev/null"
	}
	for name, c := range map[string]struct {
		change func(line []Process)
		want   error
	}{
		"a script":          {func([]Process) {}, nil},
		"an upgraded shell": {func(l []Process) { l[script].Program = "/usr/bin/zsh-5.9 (deleted)" }, nil},
		"another program":   {func(l []Process) { l[script].Program = "/usr/bin/shellcheck" }, ErrNoShell},
		"another reader":    {func(l []Process) { l[script].ReadsOutput = false }, ErrNoShell},
		"a file":            {func(l []Process) { l[dlm].Pipes = nil }, ErrNoShell},
		"another user":      {func(l []Process) { l[script].Foreign = true }, ErrOutOfReach},
		"another session":   {func(l []Process) { l[dlm].Session = 40 }, ErrOutOfReach},
		"process 1":         {func(l []Process) { l[script].PID = 1 }, ErrInit},
		"interactive":       {func(l []Process) { l[script].Group, l[script].IgnoresStops = 20, true }, ErrInteractive},
		"GitLab":            {gitLab, nil},
		"a loop elsewhere":  {func(l []Process) { gitLab(l); l[dlm].Env = nil }, ErrSubshell},
		"GitLab before 19":  {func(l []Process) { gitLab(l); l[script].Input, l[script].Pipes[stdin] = "pipe:[2]", "pipe:[2]" }, nil},
		"GitLab's child":    {func(l []Process) { gitLab(l); l[caller].Forked = true }, ErrSubshell},
		"after an exec": {func(l []Process) {
			gitLab(l)
			l[script].Env, l[script].Args = l[dlm].Env, []string{"sh", "./deploy.sh"}
		}, ErrSubshell},
		"Kubernetes": {func(l []Process) {
			gitLab(l)
			l[script].Env, l[script].Args = l[dlm].Env, []string{"bash", "/scripts-12-345/step_script"}
		}, nil},
		"GitHub":             {runs("/home/runner/work/_temp/0b9e4a6c-1d1f-4c43-9d0e-5a5b1f0c7e11.sh"), ErrStep},
		"a container job":    {runs("/__w/_temp/0b9e4a6c-1d1f-4c43-9d0e-5a5b1f0c7e11.sh"), ErrStep},
		"a fetched script":   {runs("/home/runner/work/_temp/install.sh"), nil},
		"act":                {runs("/var/run/act/workflow/1.sh"), ErrStep},
		"a Jenkins pipeline": {runs("/ws/shop@tmp/durable-3f2a9c1e/script.sh.copy"), ErrStep},
		"a freestyle job":    {runs("/tmp/jenkins1234567890.sh"), ErrStep},
		"another step":       {func(l []Process) { l[dlm].Env = []string{"JENKINS_URL=u"} }, ErrStep},
		"a step's script": {func(l []Process) {
			l[dlm].Env = []string{"JENKINS_URL=u"}
			l[caller].Env = l[dlm].Env
		}, nil},
	} {
		line := usual()
		c.change(line)
		if owner, err := Script(line); !errors.Is(err, c.want) || err == nil && owner.PID != 20 {
			t.Errorf("%s: the owner is %d with the error %v, want %v", name, owner.PID, err, c.want)
		}
	}
}

func TestIsCalledBy(t *testing.T) {
	dlm, wrapper, shell := Process{}, Process{Program: "/usr/bin/timeout"}, Process{Program: "/usr/bin/bash"}
	script, runner := shell, Process{Name: "Runner.Worker"}
	script.PID, runner.PID = 20, 20
	for name, c := range map[string]struct {
		line []Process
		want bool
	}{
		"the script":      {[]Process{dlm, wrapper, script}, true},
		"a helper":        {[]Process{dlm, shell, script}, false},
		"a step":          {[]Process{dlm, shell, runner}, true},
		"a step's helper": {[]Process{dlm, shell, shell, runner}, false},
		"an orphan":       {[]Process{dlm, wrapper}, false},
	} {
		if got := IsCalledBy(c.line, 20); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
