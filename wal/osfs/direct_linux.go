package osfs

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"unsafe"

	"dlm/wal/vfs"
)

const (
	// directAlign is the memory alignment for direct writes. No disk requires more.
	directAlign = 4096
	// maxDirectBytes bounds the buffer, in bytes. Larger writes go through the page cache.
	maxDirectBytes = 1 << 20
)

// directWriter bypasses the page cache (O_DIRECT) and returns when the bytes are durable (O_DSYNC).
// On a disk with forced unit access, overwriting allocated sectors this way takes one command. A
// buffered write with fdatasync takes two, and the second flushes the disk's whole cache; on ext4
// and a virtual disk, that took 20% longer. The zero value is ready to use.
type directWriter struct {
	state  directState
	fd     int    // valid in state directOpen
	buffer []byte // aligned to directAlign
}

type directState int

const (
	directUntried directState = iota
	directOpen
	directDisabled // closed, unsupported by the file system, or the disk's sectors exceed vfs.SectorSize
)

// write attempts a direct write. If it returns false without an error, the caller must repeat the
// whole write through the page cache; a part of p may have been written.
func (d *directWriter) write(f *os.File, p []byte, off int64) (done bool, err error) {
	wholeSectors := len(p) > 0 && len(p)%vfs.SectorSize == 0 && off%vfs.SectorSize == 0
	if !wholeSectors || len(p) > maxDirectBytes || !d.ready(f) {
		return false, nil
	}
	b := d.aligned(len(p))
	copy(b, p)
	var n int
	for {
		n, err = syscall.Pwrite(d.fd, b, off)
		if !errors.Is(err, syscall.EINTR) {
			break
		}
	}
	switch {
	case errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EOPNOTSUPP):
		d.state = directDisabled
		return false, d.closeFD()
	case err != nil:
		return false, os.NewSyscallError("pwrite", err)
	}
	return n == len(p), nil
}

// ready reports whether direct writes are possible. On first use it reopens the file, by descriptor
// because the file may have been renamed.
func (d *directWriter) ready(f *os.File) bool {
	if d.state == directUntried {
		const flags = syscall.O_WRONLY | syscall.O_DIRECT | syscall.O_DSYNC | syscall.O_CLOEXEC
		fd, err := syscall.Open(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), flags, 0)
		switch {
		case err == nil:
			d.state, d.fd = directOpen, fd
		case !outOfDescriptors(err): // after a shortage of descriptors, the next write tries again
			d.state = directDisabled
		}
	}
	return d.state == directOpen
}

// aligned returns an aligned buffer of n bytes, which the next call reuses.
func (d *directWriter) aligned(n int) []byte {
	if n > len(d.buffer) {
		b := make([]byte, max(n, min(2*len(d.buffer), maxDirectBytes))+directAlign)
		skip := int(-uintptr(unsafe.Pointer(&b[0])) % directAlign)
		d.buffer = b[skip : len(b)-directAlign+skip]
	}
	return d.buffer[:n]
}

func (d *directWriter) close() error {
	if d.state != directOpen {
		return nil
	}
	d.state = directDisabled
	return d.closeFD()
}

func (d *directWriter) closeFD() error { return os.NewSyscallError("close", syscall.Close(d.fd)) }
