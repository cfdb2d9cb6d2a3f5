package admission

import (
	"fmt"
	"slices"
	"strings"
)

// If a new member has an existing member's address, the leader treats it as a replacement, and removes
// the existing member once that is unreachable. A removal is final, so an empty server first checks
// that its address is its own. A directory that already belongs to a cluster is never checked.

// copiedAddress ends every refusal of an address.
const copiedAddress = "if the flags were copied from another server, give each server its own --advertise; " +
	"if this is intended, add --allow-shared-address"

// MayAdvertise returns nil unless the address of the empty server self belongs to another running
// server. atOwn are the answers at that address, and others those at the addresses to join. An address
// that does not answer is accepted: a server behind NAT may not reach itself, and a server that is
// being replaced no longer runs.
func MayAdvertise(self *Hello, atOwn, others []Answer) error {
	isSelf := func(a Answer) bool { return a.Peer != nil && a.Peer.GetMember() == self.GetMember() }
	reachesSelf := slices.ContainsFunc(atOwn, isSelf)
	for _, a := range atOwn {
		if a.Peer == nil || isSelf(a) {
			continue
		}
		// Besides this server's IP address, the name may resolve to an outdated one that another server
		// has now.
		if !reachesSelf || sameAddress(self, a.Peer) {
			return fmt.Errorf("another server answers at %v, which this server advertises: %s", a, copiedAddress)
		}
	}
	if reachesSelf {
		return nil
	}
	for _, a := range others {
		if InCluster(a.Peer) && sameAddress(self, a.Peer) {
			return fmt.Errorf("the member at %v already advertises %s: %s", a, self.GetAddress(), copiedAddress)
		}
	}
	return nil
}

// DistinctAddresses returns nil unless two of the servers that are about to form a cluster advertise
// the same address.
func DistinctAddresses(self *Hello, answers []Answer) error {
	servers := append(slices.Clip(answers), Answer{Name: "this server", Peer: self})
	for i, a := range servers {
		for _, b := range servers[i+1:] {
			if sameAddress(a.Peer, b.Peer) && a.Peer.GetMember() != b.Peer.GetMember() {
				return fmt.Errorf("%v and %v both advertise %s: %s", a, b, a.Peer.GetAddress(), copiedAddress)
			}
		}
	}
	return nil
}

func sameAddress(a, b *Hello) bool {
	return a.GetAddress() != "" && strings.EqualFold(a.GetAddress(), b.GetAddress())
}
