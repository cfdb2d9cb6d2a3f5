package fleet

import dlmv1 "dlm/api/dlm/v1"

// Share returns how many of n partitions a fleet member should hold. holders are the holders of the
// fleet's members lock, and own is this member's token for that lock. isMember is false if own is not
// among them.
//
// The oldest members get the remainder. So a join raises no other member's share, and a leave lowers
// none, which is why a change moves no more partitions than it must.
func Share(n int, holders []*dlmv1.Holder, own uint64) (share int, isMember bool) {
	members, rank := 0, 0
	for _, h := range holders {
		if h.GetRevoked() {
			continue
		}
		members++
		if h.GetToken() < own {
			rank++
		}
		isMember = isMember || h.GetToken() == own
	}
	if !isMember {
		return 0, false
	}
	share = n / members
	if rank < n%members {
		share++
	}
	return share, true
}
