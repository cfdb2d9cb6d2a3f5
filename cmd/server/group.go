package main

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"dlm/grpcserver"
	"dlm/internal/peersecret"
	"dlm/internal/textfile"
)

// longestName limits --name to a length that fits in a table.
const longestName = 64

// group validates and applies the flags that concern other members.
func (s settings) group(o *grpcserver.Options) error {
	for _, address := range s.join {
		if err := checkAddress("--join", address); err != nil {
			return err
		}
	}
	if s.advertise != "" {
		if err := checkAddress("--advertise", s.advertise); err != nil {
			return err
		}
	}
	// A single server works with any --advertise address, so it only gets a warning at startup.
	member := len(s.join) > 0 || s.peerSecret != ""
	if err := checkAdvertise(s.advertise); err != nil && member {
		return err
	}
	if len(s.name) > longestName {
		return fmt.Errorf("%w: --name has %d bytes, at most %d are allowed", errUsage, len(s.name), longestName)
	}
	if s.rejoin && len(s.join) == 0 {
		return fmt.Errorf("%w: --rejoin needs --join, which names the cluster to join", errUsage)
	}
	if s.linger.limit != 0 && !s.linger.enabled {
		return fmt.Errorf("%w: --linger-for needs --linger, which --rejoin implies", errUsage)
	}
	if s.linger.enabled && !s.rejoin {
		return fmt.Errorf("%w: --linger needs --rejoin; without it a removed member cannot return anyway", errUsage)
	}
	o.Join, o.Rejoin, o.Advertise, o.Name = s.join, s.rejoin, s.advertise, s.name
	o.AllowSharedAddress, o.AllowForgettingLocks = s.sharedAddress, s.mayForget
	if s.peerSecret == "" {
		return nil
	}
	if err := checkSecretPath(s.peerSecret); err != nil {
		return err
	}
	secret, err := textfile.Read(s.peerSecret)
	if err != nil {
		return fmt.Errorf("%w: --peer-secret: %w", errUsage, err)
	}
	// Ignore trailing line ends, which editors add and which differ between systems.
	if secret = bytes.TrimSpace(secret); len(secret) < peersecret.MinSize {
		return fmt.Errorf("%w: --peer-secret: %s has %d bytes, at least %d are needed: generate a secret with 'openssl rand -hex 32 > FILE'", errUsage, s.peerSecret, len(secret), peersecret.MinSize)
	}
	if err := peersecret.Parse(secret).Check(); err != nil {
		return fmt.Errorf("%w: --peer-secret: %s: %w", errUsage, s.peerSecret, err)
	}
	o.PeerSecret = secret
	return nil
}

// checkSecretPath refuses a --peer-secret that may be the secret itself, without quoting it. A secret
// can be any text, so only a value that is too short or lies in an existing directory is safe to show.
func checkSecretPath(value string) error {
	_, path := leftover(value)
	dir := filepath.Dir(path)
	inDirectory := dir != "." && dir != "/" && exists(dir)
	if exists(value) || len(value) < peersecret.MinSize || inDirectory {
		return nil
	}
	return fmt.Errorf("%w: --peer-secret (or %s): no such file; give the path of a file that holds the secret, not the secret itself",
		errUsage, envName("peer-secret"))
}

// checkAdvertise refuses an address that is only good for listening.
func checkAdvertise(address string) error {
	if address == "" {
		return nil
	}
	host, port, _ := net.SplitHostPort(address)
	anyHost := host == "" || net.ParseIP(host).IsUnspecified()
	anyPort := strings.Trim(port, "0") == ""
	if anyHost || anyPort {
		return fmt.Errorf("%w: --advertise %s is no address that other members can connect to; use this machine's name or IP address, and its port",
			errUsage, address)
	}
	return nil
}

// removed reports whether Serve has ended because an operator removed this member after it had become
// ready. It is meant for --rejoin, under which every other cause of a fenced data directory also matches
// ErrRestart.
func removed(err error) bool {
	return errors.Is(err, grpcserver.ErrFenced) && !errors.Is(err, grpcserver.ErrRestart)
}
