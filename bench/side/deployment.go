package side

import (
	"errors"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// SplitCores divides this process's cores into one for a server and the others, as taskset names them.
func SplitCores() (server, clients string, err error) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return "", "", err
	}
	var cores []string
	for i := 0; len(cores) < allowed.Count(); i++ {
		if allowed.IsSet(i) {
			cores = append(cores, strconv.Itoa(i))
		}
	}
	if len(cores) < 2 {
		return "", "", errors.New("a server with a core of its own needs a machine with two")
	}
	return cores[0], strings.Join(cores[1:], ","), nil
}

// onCores returns the service confined to some cores, or unchanged if none are named.
func (s *Service) onCores(cores string) *Service {
	if cores == "" {
		return s
	}
	confined := *s
	confined.Start = func(dir string, ports []int) Command {
		c := s.Start(dir, ports)
		c.Path, c.Args = "taskset", append([]string{"-c", cores, c.Path}, c.Args...)
		return c
	}
	return &confined
}
