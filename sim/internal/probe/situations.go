package probe

// Situations returns the known failure scenarios of clusters, which plans with several servers must
// reach instead of the probes. Each name is a key of a run's counts or checks. changing selects the
// list for clusters whose membership changes.
func Situations(changing bool) []Probe {
	all := []Probe{
		{"leader killed in the calm", "sessions that renew live on"},
		{"leader frozen in the calm", "it takes nothing away when it wakes"},
		{"leader left by its disk in the calm", "a sync that never returns must not stop the others"},
		{"two servers believe that they lead", "the former one is cut off from the others, and not from its clients"},
		{"a leader is frozen while a read waits", "it must not answer from what it knew when it wakes"},
		{"L5 leader leaves", "the leader's disk is clearly worse than the others'"},
		{"L5 leader stays", "all disks are equally slow"},
		{"a leader dies while all disks are slow", "one election must do"},
		{"L5 cooldown", "the slow disk follows the leader"},
		{"G10 disk shown", "another program fills a disk, and clients only lock"},
		{"fault cut-peers", "also one way only"},
		{"L5 no election", "distance and large appends must not change who leads"},
		{"L5 one election", "one failure costs one term"},
		{"L5 round trips", "a distant leader is replaced within a few of them"},
		{"L4 thin link", "renewals must not queue behind large appends"},
		{"L5 rumour", "a follower that comes and goes must not change who leads"},
		{"started anew with the state of another server", "it was away for longer than the others' logs"},
		{"a catching up that was broken off again and again has ended", "each time something has to be kept of it"},
		{"a bit of a lock table flips", "it must not spread"},
		{"a damaged server stops", "and only that one"},
	}
	if !changing {
		return append(all, []Probe{
			{"members of different versions", "nobody may write what another one does not know"},
			{"L2 time after a stop", "an idle leader passes on the time that has elapsed"},
			{"L2 time after a crash", "or all but a few seconds of it"},
			{"L5 grants", "heartbeats pass while entries do not, or a disk hangs"},
			{"L5 stall reported", "a leader keeps its quorum's heartbeats, and commits nothing"},
			{"L5 lag", "a follower's disk hangs, in a quiet cluster or a busy one"},
			{"L5 healthy", "and a distant member is none the worse for its distance"},
			{"G10 space freed", "a file is deleted on a full disk"},
			{"L5 catch-up", "many files take no more round trips than one"},
			{"a corrupt block is repaired", "from a member that has it"},
			{"a corrupt block cannot be repaired", "the reader is told so"},
		}...)
	}
	return append(all, []Probe{
		{"a server loses its disk", "and with it what it has acknowledged"},
		{"a disk is put back to an older copy", "the same, and it does not know"},
		{"a server joins", "while clients work"},
		{"a server dies before it has a vote", "half-way, and others join meanwhile"},
		{"L5 spare", "a voter stays down beside a learner that could vote"},
		{"G5 sole voter hands over", "an operator removes it from a cluster of two"},
		{"a server was removed", "it must not come back by itself"},
		{"a removed server is started again", "with the directory that it had"},
		{"a bit flips while a member is replaced", "the newcomer must not get it"},
	}...)
}
