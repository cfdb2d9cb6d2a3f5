package processtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// jobEnding is how a drawn job ends.
type jobEnding string

const (
	jobExits       jobEnding = "exits"
	jobCancelled   jobEnding = "gets SIGTERM"
	jobInterrupted jobEnding = "gets Ctrl-C"
	jobRevoked     jobEnding = "is revoked"
	jobOrphaned    jobEnding = "loses dlm"
)

func (e jobEnding) isLoss() bool { return e == jobRevoked || e == jobOrphaned }

// jobFiles are the scripts that a job calls. A worker holds an flock while it lives, and counts its
// SIGTERMs. It ends when the test creates "stop", or as its second argument says.
var jobFiles = map[string]string{
	"worker": `exec 9>$1.alive 3<>pause; flock 9
		trap 'echo >>$1.terms' TERM; : >$1.ready
		until test -e stop || test $2 = obedient -a -s $1.terms || test $2 = finite -a -e exiting; do read -t 0.05 -u 3; done
		test $2 = finite && read -t 1.5 -u 3
		for i in 1 2 3 4 5 6 7 8; do read -t 0.05 -u 3; done
		: >$1.clean`,
	"launcher": `trap 'sleep 0.2; kill -TERM $worker; wait $worker; exit' TERM
		setsid bash worker "$@" & worker=$!
		wait`,
	"critical": `test $1 = closes && for fd in /proc/$$/fd/*; do fd=${fd##*/}; test $fd -ge 200 -a $fd -lt 255 && eval "exec $fd>&-"; done
		mkdir busy 2>/dev/null || { echo overlap >out/overlap; exit; }; sleep 0.3; rmdir busy`,
}

// jobSteps end by themselves, and write to the file out/@. $again takes the job's lock once more.
var jobSteps = []string{
	`seq 1000 | sort -rn | head -3 >out/@`,
	`seq 4 | xargs -P 3 -I{} sh -c 'echo {} >out/@.{}'`,
	`timeout 600 nohup sh -c 'exit 3' >/dev/null 2>&1 </dev/null; echo $? >out/@`,
	`grep -E 'Sig(Ign|Blk)|Umask' /proc/self/status >out/@; ulimit -n >>out/@`,
	`for fd in 0 1 2; do test -t $fd && echo $fd is a terminal >>out/@; done`,
	`read -r line; echo "read $line" >out/@`,
	`trap 'echo signal >out/@' USR1; kill -USR1 $$; kill -0 $PPID`,
	`$again bash critical keeps & $again bash critical keeps; wait $!; echo $? >out/@`,
	`$again bash critical closes & $again bash critical closes; wait $!; echo $? >out/@`,
	`$again ./no-interpreter >out/@ 2>&1`,
}

// jobEpilogues leave something behind that ends by itself.
var jobEpilogues = []string{
	`seq 100000 | tee >(sort -rn | cksum >out/@) >/dev/null`,
	`exec > >(while read -r line; do echo "$(echo stamp) $line"; done >out/@); seq 30`,
	`trap 'echo "exit trap" >out/@' EXIT`,
	`nohup nice env MODE=production setsid sh -c ': >detached' </dev/null >/dev/null 2>&1 &`,
}

// workerKind is a way to start a worker, where @ stands for its arguments.
type workerKind struct {
	line string
	// Where the worker ends up. Without either, it is in the command's group.
	otherGroup, daemon bool
	nested             bool // under the job's own lock
	repeatsTerm        bool // a process in between sends further SIGTERMs
	launched           bool // its parent in the command's group stops it
}

var workerKinds = []workerKind{
	{line: `bash worker @`},
	{line: `nohup bash worker @`},
	{line: `xargs -a /dev/null -P 2 bash worker @`},
	{line: `$other bash worker @`, launched: true},
	{line: `$again bash worker @`, nested: true},
	{line: `timeout 600 bash worker @`, otherGroup: true, repeatsTerm: true},
	{line: `bash -c 'set -m; bash worker @ &'`, otherGroup: true},
	{line: `setsid -f bash worker @`, daemon: true},
	{line: `setsid -f $again bash worker @`, daemon: true, nested: true},
	{line: `bash launcher @`, daemon: true, launched: true},
}

// drawnJob is a script, and what happens to it.
type drawnJob struct {
	ending                 jobEnding
	terminal, spareDaemons bool
	// stubborn: its workers ignore SIGTERM, and --kill-after is short. Else no deadline is ever near.
	stubborn bool
	// For a job that exits: its code, and whether --linger stops its workers. After any other success,
	// they end by themselves.
	code    int
	lingers bool
	workers []workerKind
	script  string
}

func drawJob(seed uint64) drawnJob {
	r := rand.New(rand.NewPCG(seed, 0))
	endings := []jobEnding{jobExits, jobExits, jobCancelled, jobCancelled, jobInterrupted, jobRevoked, jobOrphaned}
	j := drawnJob{ending: endings[r.IntN(len(endings))], spareDaemons: r.IntN(4) == 0}
	j.terminal = j.ending == jobInterrupted || r.IntN(3) == 0
	j.stubborn = j.ending != jobOrphaned && r.IntN(4) == 0
	j.code = []int{0, 0, 0, 4, 130}[r.IntN(5)]
	j.lingers = j.ending == jobExits && r.IntN(4) == 0
	lines := []string{`echo $PPID >holder`}
	add := func(from []string, most int) {
		for _, i := range r.Perm(len(from))[:r.IntN(most+1)] {
			lines = append(lines, strings.ReplaceAll(from[i], "@", fmt.Sprint(len(lines))))
		}
	}
	add(jobSteps, 3)
	for range r.IntN(4) {
		kind := workerKinds[r.IntN(len(workerKinds))]
		if kind.nested && slices.ContainsFunc(j.workers, func(k workerKind) bool { return k.nested }) {
			continue // it would wait for the first
		}
		name := fmt.Sprint("w", len(j.workers))
		line := strings.NewReplacer("@", name+" "+j.behavior(kind), "$other", "$other-"+name+" $dashes").Replace(kind.line)
		lines = append(lines, line+" </dev/null >/dev/null 2>&1 &", "until test -e "+name+".ready; do sleep 0.02; done")
		j.workers = append(j.workers, kind)
	}
	if j.ending == jobExits {
		if j.isAwaited() { // otherwise a slow machine could cut them short
			add(jobEpilogues, 2)
		}
		lines = append(lines, fmt.Sprintf(": >exiting; exit %d", j.code))
	} else {
		// The reads are short, because bash acts on a signal that comes as a read begins only when the read ends.
		lines = append(lines, `: | bash -c 'exec 3<>pause; : >ready; until test -e end; do read -t 0.05 -u 3; done'`)
	}
	j.script = strings.Join(lines, "\n") + "\n"
	if r.IntN(4) > 0 {
		j.script = "#!/bin/bash\n" + j.script
	} else {
		j.script = "exec bash -c '" + strings.ReplaceAll(j.script, "'", `'\''`) + "'\n"
	}
	return j
}

// isAwaited reports whether dlm waits for what the command leaves.
func (j drawnJob) isAwaited() bool { return j.ending == jobExits && j.code == 0 && !j.lingers }

func (j drawnJob) behavior(k workerKind) string {
	switch {
	case j.isAwaited() && (!k.daemon || k.launched), j.ending == jobExits && k.nested && k.daemon:
		return "finite" // dlm waits for it
	case j.stubborn:
		return "stubborn"
	}
	return "obedient"
}

// hasDeadline reports whether a slow machine could let SIGKILL come before a worker has stopped.
func (j drawnJob) hasDeadline() bool {
	return j.stubborn || j.ending == jobInterrupted
}

// survives says whether a worker is still running when the next holder starts, by the table in
// docs/cli.md. known is false if that is up to the worker's parent, which may run out of time.
func (j drawnJob) survives(k workerKind) (survives, known bool) {
	switch {
	case k.nested:
		return false, true
	case j.ending.isLoss() && !j.spareDaemons:
		return false, true
	case k.daemon && k.launched:
		return false, !j.hasDeadline() || j.isAwaited()
	}
	return k.daemon, true
}
