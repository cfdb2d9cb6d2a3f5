package processtest

// The exit codes that scripts rely on.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitLost        = 70
	exitNotAcquired = 71
	exitUnreachable = 72
	exitAbsent      = 73
	exitDamaged     = 74
	exitLimit       = 75
	exitRefused     = 76
	exitSignal      = 128
)
