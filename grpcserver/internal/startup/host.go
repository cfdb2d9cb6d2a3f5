package startup

import (
	"errors"
	"fmt"

	"dlm/internal/memberid"
	"dlm/replica/admission"
)

// meshHost implements transport.Host. It passes members' messages to the node, and has package admission
// judge each server that the transport meets.
type meshHost struct {
	*presence
	Host
	newcomer *newcomer
	warn     func(text string, args ...any)
}

// Met implements transport.Host. It fences this server's data directory if the peer's hello reveals a
// conflict, and warns of conflicts that do not fence it.
func (h meshHost) Met(e admission.Encounter) error {
	self, peer := h.Hello(), e.Peer
	if self.GetProcess() != e.Sent.GetProcess() {
		return errors.New("this server has changed its data directory")
	}
	switch {
	case e.Dialed || admission.InCluster(self) || peer.GetProcess() == self.GetProcess():
	case peer.GetPhase() == admission.Running:
		h.newcomer.dialedBy(peer)
	case peer.GetPhase() == admission.Bootstrapping:
		h.newcomer.dialedByRival()
	}
	if f := admission.Judge(self, e); f != nil && (e.Dialed || h.Trusts(self)) {
		h.setFence(self.GetProcess(), f)
		return f
	}
	switch {
	case !admission.InCluster(self) || peer.GetPhase() != admission.Running || peer.GetProcess() == self.GetProcess():
	case admission.Replaces(self, peer):
		h.warn("a member of the former cluster is running: stop it, or let it join with an empty data directory",
			"member", memberid.Format(peer.GetMember()), "address", e.Where)
	case !admission.SameCluster(self, peer):
		h.warn("a server of another cluster shares an address with this cluster: if clients reach both, locks are granted twice",
			"address", e.Where, "cluster", fmt.Sprintf("%x", peer.GetClusterId()), "voters", len(peer.GetVoters()))
	case peer.GetMember() == self.GetMember():
		h.warn("another process runs on a copy of this server's data directory", "address", e.Where)
	}
	return nil
}
