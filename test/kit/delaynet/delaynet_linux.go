package delaynet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// insideVariable marks the process that runs in the new namespace.
const insideVariable = "DLM_DELAYNET"

// Network is the delayed network. It lasts as long as the process.
type Network struct {
	device *os.File
	rtt    atomic.Int64
}

// Enter returns the network. A Go process cannot change its own namespace, so the first call runs the
// program again, with the same arguments, and exits with its status. Enter returns in that second
// process. It needs root or unprivileged user namespaces, and access to /dev/net/tun.
func Enter(ctx context.Context) (*Network, error) {
	if os.Getenv(insideVariable) == "" {
		return nil, runAgain(ctx)
	}
	device, err := openDevice()
	if err != nil {
		return nil, fmt.Errorf("cannot set up the delayed network: %w", err)
	}
	n := &Network{device: device}
	queue := make(chan packet, 1<<14)
	go n.receive(queue)
	go n.deliver(queue)
	return n, nil
}

// SetRTT sets the round-trip time for the packets that are sent from now on.
func (n *Network) SetRTT(rtt time.Duration) { n.rtt.Store(int64(rtt)) }

// runAgain returns only if the program could not be started.
func runAgain(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), insideVariable+"=1")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if os.Geteuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
	if err := cmd.Run(); cmd.ProcessState == nil {
		return fmt.Errorf("cannot create a network namespace, which needs root or user namespaces: %w", err)
	}
	os.Exit(cmd.ProcessState.ExitCode())
	return nil
}

// openDevice creates a point-to-point TUN device from Local to Remote, and brings it and the loopback up.
func openDevice() (*os.File, error) {
	const name = "delayed"
	control, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(control)
	tun, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	flags := func(v uint16) func(*unix.Ifreq) error {
		return func(r *unix.Ifreq) error { r.SetUint16(v); return nil }
	}
	address := func(ip string) func(*unix.Ifreq) error {
		return func(r *unix.Ifreq) error { return r.SetInet4Addr(netip.MustParseAddr(ip).AsSlice()) }
	}
	for _, step := range []struct {
		fd      int
		device  string
		request uint
		fill    func(*unix.Ifreq) error
	}{
		{tun, name, unix.TUNSETIFF, flags(unix.IFF_TUN | unix.IFF_NO_PI)},
		{control, name, unix.SIOCSIFADDR, address(Local)},
		{control, name, unix.SIOCSIFDSTADDR, address(Remote)},
		{control, name, unix.SIOCSIFFLAGS, flags(unix.IFF_UP)},
		{control, "lo", unix.SIOCSIFFLAGS, flags(unix.IFF_UP)},
	} {
		r, err := unix.NewIfreq(step.device)
		if err == nil {
			err = step.fill(r)
		}
		if err == nil {
			err = unix.IoctlIfreq(step.fd, step.request, r)
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("ioctl %#x on %s: %w", step.request, step.device, err), unix.Close(tun))
		}
	}
	return os.NewFile(uintptr(tun), name), nil
}

type packet struct {
	data []byte
	due  time.Time
}

// receive queues the reflection of each IPv4 packet. Exchanging the addresses keeps all checksums valid.
func (n *Network) receive(queue chan<- packet) {
	const source, destination, headerEnd = 12, 16, 20 // offsets in the IPv4 header
	defer close(queue)
	for buffer := make([]byte, 1<<16); ; {
		size, err := n.device.Read(buffer)
		if err != nil {
			return
		}
		if size < headerEnd || buffer[0]>>4 != 4 {
			continue
		}
		data := append([]byte(nil), buffer[:size]...)
		copy(data[source:], buffer[destination:headerEnd])
		copy(data[destination:], buffer[source:destination])
		queue <- packet{data, time.Now().Add(time.Duration(n.rtt.Load()) / 2)}
	}
}

// deliver writes the packets back in order. It sleeps in the kernel, because Go's timers can be a
// millisecond late.
func (n *Network) deliver(queue <-chan packet) {
	for p := range queue {
		for wait := time.Until(p.due); wait > 0; wait = time.Until(p.due) {
			_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(wait))), nil) // a signal only ends it early
		}
		_, _ = n.device.Write(p.data) // TCP resends what is lost
	}
}
