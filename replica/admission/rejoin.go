package admission

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// QuorumTime is how long a leader must keep its quorum before a server rejoins. It is several
// election timeouts, so the quorum cannot rest on the last messages of that server's previous run.
const QuorumTime = 2 * time.Second

// ErrKeep is wrapped by the error of [Rejoin.Decide] if the directory must never be set aside
// automatically.
var ErrKeep = errors.New("--rejoin does not move this directory aside")

// Rejoin decides when a fenced or corrupt data directory may be set aside (moved into a subdirectory),
// so that the server can join its cluster again as a new, empty member.
type Rejoin struct {
	// Directory describes what the directory holds. For a corrupt directory it has at most the cluster
	// ID, and Used must be true.
	Directory *Hello

	leader uint64        // process ID of the leader that had a quorum in consecutive probe rounds
	since  time.Duration // when the first of those rounds ended
}

// Decide takes a round of probes that began and ended at the given clock readings. It returns the
// leader of the cluster to join. Any error but ErrKeep says what the server waits for.
func (r *Rejoin) Decide(began, ended time.Duration, answers []Answer) (*Hello, error) {
	confirmed := r.leader
	r.leader = 0
	target, err := findCluster(answers)
	if err != nil {
		return nil, err
	}
	if err := r.mayLeaveFor(target); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(answers, func(a Answer) bool { return SameCluster(a.Peer, target) && a.Peer.GetQuorum() })
	if i < 0 {
		return nil, fmt.Errorf("no leader of cluster %x has confirmed a quorum without this server",
			target.GetClusterId())
	}
	leader := answers[i].Peer
	r.leader = leader.GetProcess()
	if r.leader != confirmed {
		r.since = ended
	}
	if began < r.since+QuorumTime {
		return nil, fmt.Errorf("checking that cluster %x keeps its quorum without this server", target.GetClusterId())
	}
	return leader, nil
}

// mayLeaveFor refuses a directory that may hold acknowledged requests that the target never saw.
func (r *Rejoin) mayLeaveFor(target *Hello) error {
	switch d := r.Directory; {
	case !d.GetUsed():
		return nil
	case len(d.GetClusterId()) == 0:
		return fmt.Errorf("%w: it is too corrupt to tell which cluster it belongs to", ErrKeep)
	case !SameCluster(d, target):
		return fmt.Errorf("%w: it has served clients in cluster %x, and --join names cluster %x",
			ErrKeep, d.GetClusterId(), target.GetClusterId())
	case SoleVoter(d):
		return fmt.Errorf("%w: it has served clients as the only voter, so it may hold data that the cluster lacks",
			ErrKeep)
	}
	return nil
}
