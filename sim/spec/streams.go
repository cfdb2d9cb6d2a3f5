package spec

// The random streams of a seed. Each part of a plan and of its run has its own stream, so an extra
// draw in one part changes no other. Append new streams: renumbering one changes what seeds mean.
const (
	StreamConfig = iota + 1
	StreamWork
	StreamFaults
	StreamDisk
	StreamServer
	StreamClient
	StreamNet
	_ // keeps the numbers of the later streams
	StreamData
	StreamDiskFaults
	StreamDrain
	StreamDiskWork
	StreamBackups
	StreamShapes
	StreamCalm
	_ // unused; the numbers of the other streams must stay, or all seeds would change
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
	StreamSmallDisks
	StreamTokenFiles
	StreamVersionLimits
	StreamShortLogs
	StreamNamedSlots
	StreamLabUpgrade
	StreamSafeguards
	StreamDeletions
	StreamWaitGrace
	StreamPoolDrains
	StreamRepairs
)
