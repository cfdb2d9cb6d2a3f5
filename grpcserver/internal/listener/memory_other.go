//go:build !linux

package listener

// physicalMemory returns the machine's memory in bytes, which is only known on Linux.
func physicalMemory() int64 { return assumedMemory }
