package plan

// The streams of a seed. A plan and its run draw from them, and no two things from the same one: so a draw more of one moves nothing else.
// A new one goes to the end, since a seed means something else once a number has changed.
const (
	StreamConfig = iota + 1
	StreamWork
	StreamFaults
	StreamDisk
	StreamServer
	StreamClient
	StreamNet
	StreamRaft
	StreamData
	StreamDiskFaults
	StreamDrain
	StreamDiskWork
	StreamBackups
	StreamShapes
	StreamCalm
	StreamOldLog
	StreamReads
	StreamNaive
	StreamCluster
	StreamMembers
	StreamTwins
	StreamCopies
	StreamStops
	StreamPulls
	StreamUptime
	StreamResize
	StreamGeography
	StreamRot
	StreamQuiet
	StreamPlacement
	StreamProgress
)
