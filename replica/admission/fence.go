package admission

import (
	"errors"
	"fmt"
	"slices"

	"dlm/internal/memberid"
)

// ErrFenced is wrapped by every [Fence].
var ErrFenced = errors.New("the data directory is fenced")

// Reason says why a data directory is fenced. Its values are stored in the directory.
type Reason string

// The reasons.
const (
	// Conflict: a sole voter has met the cluster that it was meant to belong to.
	Conflict Reason = "conflict"
	// Clone: another process runs with a copy of the same directory.
	Clone Reason = "clone"
	// RolledBack: the directory lacks state that other members rely on.
	RolledBack Reason = "rolled-back"
	// Removed: an operator has removed the member.
	Removed Reason = "removed"
	// Replaced: an operator has recovered a new cluster from a survivor of this one.
	Replaced Reason = "replaced"
	// Corrupt: a data file is corrupt, and the server was told to rejoin in that case.
	Corrupt Reason = "corrupt"
)

// Fence is the decision that a data directory must neither vote nor serve.
type Fence struct {
	Reason Reason
	// Evidence says what was observed.
	Evidence string
}

func (f *Fence) Error() string { return fmt.Sprintf("%v (%s): %s", ErrFenced, f.Reason, f.Evidence) }

// Unwrap returns ErrFenced.
func (f *Fence) Unwrap() error { return ErrFenced }

func fence(reason Reason, format string, args ...any) *Fence {
	return &Fence{reason, fmt.Sprintf(format, args...)}
}

// Encounter is one exchange of hellos with an authenticated peer.
type Encounter struct {
	// Sent and Peer are the two hellos. The peer sees the same pair, so when only one of the two may
	// go on, both pick the same one.
	Sent, Peer *Hello
	// Dialed is true if this server opened the connection.
	Dialed bool
	// Where is the peer's address, for messages.
	Where string
}

// Judge returns the fence that an encounter calls for, or nil. self describes this server and must
// be taken after the peer's hello has arrived: an older description would lag behind the peer.
func Judge(self *Hello, e Encounter) *Fence {
	switch {
	case !InCluster(self) || !InCluster(e.Sent) || !InCluster(e.Peer) || e.Peer.GetProcess() == self.GetProcess():
		return nil
	case !SameCluster(self, e.Peer):
		return judgeOtherCluster(self, e)
	case e.Peer.GetMember() == self.GetMember():
		return judgeCopy(self, e)
	case e.Dialed && e.Peer.GetDuplicate():
		return fence(Clone, "%s is connected to another process that runs as member %s, so this directory is a copy",
			e.Where, memberid.Format(self.GetMember()))
	case SoleVoter(self) && hasLaterHistory(self, e.Peer):
		return fence(RolledBack, "it was rolled back to a time when this server was the only voter; "+
			"%s has a later state of the cluster", e.Where)
	}
	return nil
}

func judgeOtherCluster(self *Hello, e Encounter) *Fence {
	peer := e.Peer
	// If this cluster was replaced with 'dlm members recover', its returning members could still form a
	// quorum. So they are fenced when they dial the new cluster. They are not if the new cluster dials
	// them, because the recovery may be a rehearsal on a copy of the data.
	if e.Dialed && Replaces(peer, self) {
		return fence(Replaced, "its cluster was replaced by cluster %x at %s with 'dlm members recover'",
			peer.GetClusterId(), e.Where)
	}
	if !SoleVoter(self) {
		return nil
	}
	listed := ListsAddress(peer, self.GetAddress())
	if Replaces(self, peer) && (listed || !hasLeader(peer)) {
		return nil // the former member stops when it dials this address, or is harmless without a quorum
	}
	const alone = "this server is the only voter of cluster %x"
	switch {
	case !outranks(peer, e.Sent):
		return nil
	case claims(peer, e.Sent):
		return fence(Conflict, alone+", but %s lists its address %s as a member of another cluster, %x",
			self.GetClusterId(), e.Where, self.GetAddress(), peer.GetClusterId())
	case e.Sent.GetNamed():
		return fence(Conflict, alone+" and was started with --join, but %s belongs to another cluster, %x",
			self.GetClusterId(), e.Where, peer.GetClusterId())
	case !canYield(peer, e.Sent):
		return nil // the peer's wrong --join must not stop this server
	case peer.GetNamed():
		return fence(Conflict, alone+", but %s names it in --join "+
			"and belongs to another cluster, %x, which takes precedence",
			self.GetClusterId(), e.Where, peer.GetClusterId())
	case claims(e.Sent, peer):
		return fence(Conflict, alone+", but its member's address %s "+
			"belongs to another cluster, %x, which takes precedence",
			self.GetClusterId(), e.Where, peer.GetClusterId())
	}
	return nil
}

// judgeCopy decides between two processes with one member ID. If both are running among several
// voters, the other members decide: they refuse the process that came later.
func judgeCopy(self *Hello, e Encounter) *Fence {
	mayStop := SoleVoter(e.Sent) || e.Sent.GetPhase() == Starting
	if !mayStop || !outranks(e.Peer, e.Sent) {
		return nil
	}
	return fence(Clone, "%s already runs as member %s, so this directory is a copy", e.Where, memberid.Format(self.GetMember()))
}

// hasLaterHistory reports whether a member knows of commits that the sole voter self does not.
// Nothing commits without a sole voter, so its directory must have lost them.
func hasLaterHistory(self, peer *Hello) bool {
	if len(peer.GetVoters()) == 0 || slices.Contains(self.GetMembers().GetRemoved(), peer.GetMember()) {
		return false
	}
	sameVoters := slices.Equal(peer.GetVoters(), self.GetVoters())
	elsewhere := sameVoters && AddressOf(peer, self.GetMember()) != self.GetAddress()
	if elsewhere && self.GetPhase() == Running {
		return false // the peer may follow a copy of this server, which must not stop the original
	}
	joinedLater := record(self, peer.GetMember()) == nil && record(peer, peer.GetMember()) != nil
	return joinedLater || peer.GetApplied() > self.GetLastIndex()
}
