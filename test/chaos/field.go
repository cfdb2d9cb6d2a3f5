//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
)

// field is the network between members and clients.
type field interface {
	// address is where others reach a member.
	address(member int) string
	// command runs a server at the member's place.
	command(member int, program string, args ...string) *exec.Cmd
	// cut has nothing arrive any more that one member sends to another. Nobody is told.
	cut(from, to int) error
	// part cuts a member off from everybody.
	part(member int) error
	// heal ends all of that.
	heal() error
	close()
}

// members of the group.
const members = 3

// hosts gives each member a network namespace of its own, on a bridge in this process's, where the clients are. All of it vanishes with
// the processes that are in it.
type hosts struct {
	keepers [members]*exec.Cmd // a process that keeps the namespace while its server is down
}

// insideEnv says that this process has its own namespaces already.
const insideEnv = "DLM_CHAOS_INSIDE"

// inside runs the whole test again, in namespaces of its own. ok is false where that cannot be done.
func inside() (code int, ok bool) {
	if os.Getuid() != 0 || os.Getenv(insideEnv) != "" {
		return 0, false
	}
	for _, tool := range []string{"ip", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			return 0, false
		}
	}
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), insideEnv+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return 0, false
	}
	_ = cmd.Wait()
	return cmd.ProcessState.ExitCode(), true
}

func sh(argv ...string) error {
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", argv, err, out)
	}
	return nil
}

func ip(member int) string   { return fmt.Sprintf("10.77.0.%d", 11+member) }
func link(member int) string { return fmt.Sprintf("member%d", member) }

func newHosts() (h *hosts, err error) {
	h = &hosts{}
	for _, c := range [][]string{
		{"ip", "link", "set", "lo", "up"},
		{"ip", "link", "add", "hub", "type", "bridge"},
		{"ip", "addr", "add", "10.77.0.1/24", "dev", "hub"},
		{"ip", "link", "set", "hub", "up"},
	} {
		if err := sh(c...); err != nil {
			return h, err
		}
	}
	for i := range members {
		keeper := exec.Command("sleep", "infinity")
		keeper.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
		if err := keeper.Start(); err != nil {
			return h, err
		}
		h.keepers[i] = keeper
		if err := errors.Join(
			sh("ip", "link", "add", link(i), "type", "veth", "peer", "name", "eth0", "netns", fmt.Sprint(keeper.Process.Pid)),
			sh("ip", "link", "set", link(i), "master", "hub", "up"),
			h.at(i, "ip", "link", "set", "lo", "up"),
			h.at(i, "ip", "addr", "add", ip(i)+"/24", "dev", "eth0"),
			h.at(i, "ip", "link", "set", "eth0", "up"),
		); err != nil {
			return h, err
		}
	}
	return h, nil
}

// enter is a command within a member's namespace.
func (h *hosts) enter(member int, argv ...string) []string {
	return append([]string{"nsenter", "--net", "--target", fmt.Sprint(h.keepers[member].Process.Pid), "--"}, argv...)
}

func (h *hosts) at(member int, argv ...string) error { return sh(h.enter(member, argv...)...) }

func (h *hosts) address(member int) string { return ip(member) + ":50051" }

func (h *hosts) command(member int, program string, args ...string) *exec.Cmd {
	// The variable also suits a release that has no such flag.
	argv := h.enter(member, append([]string{"env", "DLM_SERVER_INSECURE=true", program}, append(args, "--listen", h.address(member))...)...)
	return exec.Command(argv[0], argv[1:]...)
}

// cut has the one send to an address of the network's that nobody has.
func (h *hosts) cut(from, to int) error {
	return h.at(from, "ip", "neigh", "replace", ip(to), "lladdr", "02:00:00:00:00:01", "dev", "eth0", "nud", "permanent")
}

func (h *hosts) part(member int) error { return sh("ip", "link", "set", link(member), "down") }

func (h *hosts) heal() error {
	var err error
	for i := range members {
		err = errors.Join(err, sh("ip", "link", "set", link(i), "up"), h.at(i, "ip", "neigh", "flush", "dev", "eth0", "nud", "permanent"))
	}
	return err
}

func (h *hosts) close() {
	for _, k := range h.keepers {
		if k != nil {
			_ = k.Process.Kill()
			_ = k.Wait()
		}
	}
}

// proxies are for whom namespaces are not to be had: everybody reaches a member through its proxy, so a member can only be kept from
// hearing others.
type proxies [members]*rig.Proxy

func newProxies() (*proxies, error) {
	p := &proxies{}
	for i := range p {
		var err error
		if p[i], err = rig.NewProxy(""); err != nil {
			return p, err
		}
	}
	return p, nil
}

func (p *proxies) address(member int) string { return p[member].Addr() }

func (p *proxies) command(member int, program string, args ...string) *exec.Cmd {
	return exec.Command(program, append(args, "--listen", p.port(member))...)
}

// port reserves an address for the member's next start.
func (p *proxies) port(member int) string {
	address, err := ports.Reserve()
	if err != nil {
		return "127.0.0.1:0"
	}
	p[member].SetTarget(address.String())
	return address.String()
}

func (p *proxies) cut(_, to int) error { return p.part(to) }

func (p *proxies) part(member int) error {
	p[member].Silence(true, true)
	return nil
}

func (p *proxies) heal() error {
	for _, x := range p {
		x.Silence(false, false)
	}
	return nil
}

func (p *proxies) close() {
	for _, x := range p {
		if x != nil {
			x.Close()
		}
	}
}

// smallDisk mounts a disk that can be filled at a directory; false: there is none.
func smallDisk(dir string) (fill func(full bool) error, ok bool) {
	if os.Getenv(insideEnv) == "" || unix.Mount("tmpfs", dir, "tmpfs", 0, "size=640m") != nil {
		return nil, false
	}
	ballast := filepath.Join(dir, "ballast")
	return func(full bool) error {
		if !full {
			return os.Remove(ballast)
		}
		f, err := os.Create(ballast)
		if err != nil {
			return err
		}
		defer f.Close()
		for piece := int64(64 << 20); piece >= 4096; { // as much as there is
			at, _ := f.Seek(0, 2)
			if unix.Fallocate(int(f.Fd()), 0, at, piece) != nil {
				piece /= 2
			}
		}
		return nil
	}, true
}
