package wholecluster

import (
	"fmt"
	"strings"
	"time"
)

// plan is everything that a run depends on, except the order in which goroutines are scheduled.
type plan struct {
	seed          uint64 // for jitter, power cuts, the workload and crypto/rand
	rtt           time.Duration
	names         bool          // members advertise DNS names instead of IP addresses
	uptime        time.Duration // of the machines when the run begins
	snapshotBytes uint64        // 0: the server's default
	connections   int64         // each server's limit; 0: none
	steps         []step

	// Only in slip plans:
	nat        bool // no server can reach its own address
	equalNames bool // all servers have one --name

	// Only in storage plans:
	disks        []diskLimit // of the machines, in the order in which they are set up
	segmentBytes int64
	reserveBytes uint64
}

// step is one operator action, and the faults that begin at its most critical moment.
type step struct {
	action  action
	variant variant
	machine int  // index among the machines in service, modulo their number, or leader
	count   int  // of machines or callers, for the actions that take several
	holders int  // for actStartHolders, and the size of a crowd
	guarded bool // for actStartHolders: they hold their locks under Lead
	// For actOverload: the percentage of the servers' capacity that renewals take, and whether each
	// connection also costs a TLS handshake.
	load       int
	handshakes bool
	mishaps    int           // for actStartCallers: the percentage of requests that have one
	years      int           // for actSetClocks: how far the clocks are ahead
	grants     int           // for actRevertAll: before a late machine boots
	wiped      int           // for actOutage: how many machines return with an empty disk
	sites      []int         // for actOutage: the number of machines in each site
	ttl        time.Duration // for actStartJobs and actStartSchedule
	division   divisionShape // for actStartDividing
	stop       stopKind
	down       time.Duration // between the stop and the next start
	flags      flags
	faults     []fault
}

// leader, as a machine index, is the machine that led when the operator last looked.
const leader = -1

// action names one of the operator's procedures in actions.go.
type action string

const (
	actGrow      action = "start one server and join the others"
	actBootstrap action = "start all servers and bootstrap"
	actRestart   action = "restart"
	actAdd       action = "add a machine"
	actRemove    action = "remove members"
	actWipe      action = "wipe a directory"
	actReplace   action = "replace members as soon as they are ready"
	actRollBack  action = "roll back a directory"
	actCorrupt   action = "corrupt a directory"
	actClone     action = "clone a running member"
	actMove      action = "move an address"
	actMisjoin   action = "point --join at another cluster"
	actRestore   action = "restore a backup"
	actReroute   action = "make clients find another route"

	actStartHolders action = "start clients that only renew"
	actPauseLeader  action = "pause the leader under those clients"
	actKillLeader   action = "kill the leader under those clients"
	actOverload     action = "limit the servers' CPU time under those clients"

	actRotateSecret action = "take the next step of a peer secret's rotation"

	actStartCallers   action = "start HTTP callers on an unreliable path"
	actDisturbCallers action = "change the leader under those callers"
	actCheckFile      action = "read the callers' file"
)

// variant selects a form of an action. The empty variant is the plain form.
type variant string

const (
	afterWork variant = "after 40 grants" // actGrow
	twoAtOnce variant = "at two servers at once"

	firstStart variant = "that has started once without --join" // actAdd
	usedAlone  variant = "that has granted locks alone"
	fromImage  variant = "made from an image of the first server"
	fromBackup variant = "restored from a backup"
	recycledIP variant = "at the address of a member that is rebooting"

	keepRunning variant = "and leave them running" // actRemove

	noSequences variant = "whose acquires have no sequence" // actStartCallers

	vanished     variant = "of a host that vanishes for a while, and bootstrap it" // actWipe
	coldStart    variant = "while all members are down"
	bootstrapToo variant = "and bootstrap again"
	shortDNS     variant = "and bootstrap again while DNS omits the others"
	// shortDNSCounted needs no exception, because the server knows that members are missing.
	shortDNSCounted   variant = "and bootstrap again with an expected count while DNS omits the others"
	bootstrapUnjoined variant = "and bootstrap it without --join while it is cut off"
	bootstrapSpare    variant = "of a host that vanishes for a while, and bootstrap a spare that joins it"

	memberAway  variant = "while another member is away" // actRollBack
	sameStart   variant = "to a copy made since its last start"
	witnessDies variant = "after all that know better have stopped"

	swapTwo variant = "by swapping it with another member's" // actMove

	oldMemberReturns variant = "before a member of the old cluster returns" // actRestore
	// In these the operator waits for nobody, and gives --wait the longest TTL.
	besideHolders        variant = "beside running holders"
	recoverBesideHolders variant = "from a survivor's directory, beside running holders"

	deadInName      variant = "by a name with dead entries" // actReroute
	deadInList      variant = "by a list with dead entries"
	withoutDNS      variant = "while DNS is slow or down"
	throughFollower variant = "to a leader that only followers reach"
	balancedFrozen  variant = "behind a load balancer, from a silent leader"
	balancedCutOff  variant = "behind a load balancer, from a leader without quorum"

	byServiceName variant = "and know one name for all members" // actStartHolders
	byOneAddress  variant = "and know one member each"

	leaderDies     variant = "and kill the leader" // actOverload
	leaderFreezes  variant = "and freeze the leader"
	crowdArrives   variant = "and start a crowd"
	sessionsGrow   variant = "and open ever more sessions"
	renewalsExceed variant = "to less than the renewals need, for a while"
)

// stopKind is how a process is ended.
type stopKind string

const (
	sigterm  stopKind = "SIGTERM"
	sigkill  stopKind = "SIGKILL"
	powerOff stopKind = "power off" // unsynced writes are lost, and peers get no FIN or RST
	sigstop  stopKind = "SIGSTOP"   // only for actPauseLeader and actFailUnderJobs
)

// flags are the command-line flags that an operator can get wrong.
type flags struct {
	join   joinKind
	rejoin bool
	// container: it has no --advertise and no peer secret, as after a plain `docker run`.
	container bool
}

// joinKind is what --join names. Configuration management keeps the list current for each start.
type joinKind string

const (
	joinNone    joinKind = ""
	joinOne     joinKind = "ONE"
	joinAll     joinKind = "ALL"
	joinService joinKind = serviceName
	joinForeign joinKind = "FOREIGN"

	joinOneAndSelf joinKind = "ONE,SELF"
)

func (f flags) String() string {
	switch {
	case f.join == joinNone:
		return "no --join"
	case f.rejoin:
		return "--join " + string(f.join) + " --rejoin"
	}
	return "--join " + string(f.join)
}

// fault is something that breaks for a while and then heals by itself.
type fault struct {
	kind         faultKind
	machine      int // as in step
	after, lasts time.Duration
}

func (p plan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "RTT %v, advertise names: %t, uptime %v, snapshot bytes %d\n", p.rtt, p.names, p.uptime, p.snapshotBytes)
	if p.nat || p.equalNames {
		fmt.Fprintf(&b, "NAT: %t, equal names: %t\n", p.nat, p.equalNames)
	}
	if len(p.disks) > 0 {
		fmt.Fprintf(&b, "reserve %d, disks %+v\n", p.reserveBytes, p.disks)
	}
	for i, s := range p.steps {
		fmt.Fprintf(&b, "%d. %v\n", i+1, s)
		for _, f := range s.faults {
			fmt.Fprintf(&b, "     after %v, for %v: %s (%s)\n", f.after, f.lasts, f.kind, machineName(f.machine))
		}
	}
	return b.String()
}

func (s step) name() string { return strings.TrimSpace(string(s.action) + " " + string(s.variant)) }

func (s step) String() string {
	details := []string{machineName(s.machine), s.flags.String()}
	if s.mishaps > 0 {
		details = append(details, fmt.Sprintf("%d callers, %d%% mishaps", s.count, s.mishaps))
	} else if s.ttl > 0 {
		details = append(details, fmt.Sprintf("%d jobs, TTL %v", s.count, s.ttl))
	} else if s.count > 0 {
		details = append(details, fmt.Sprint(s.count, " machines"))
	}
	if s.division.fleets > 0 {
		details = append(details, fmt.Sprintf("%+v", s.division))
	}
	if s.holders > 0 {
		details = append(details, fmt.Sprint(s.holders, " clients"))
	}
	if s.guarded {
		details = append(details, "under Lead")
	}
	if s.years != 0 {
		details = append(details, fmt.Sprintf("%+d years", s.years))
	}
	if s.grants > 0 {
		details = append(details, fmt.Sprint(s.grants, " grants"))
	}
	if len(s.sites) > 0 {
		details = append(details, fmt.Sprint("sites of ", s.sites))
	}
	if s.wiped > 0 {
		details = append(details, fmt.Sprint(s.wiped, " wiped"))
	}
	if s.load > 0 {
		details = append(details, fmt.Sprintf("%d%% load, handshakes: %t", s.load, s.handshakes))
	}
	if s.stop != "" {
		details = append(details, fmt.Sprintf("%s, down for %v", s.stop, s.down))
	}
	return s.name() + " (" + strings.Join(details, "; ") + ")"
}

func machineName(index int) string {
	if index == leader {
		return "the leader"
	}
	return fmt.Sprint("machine ", index)
}
