//go:build !linux

package main

import (
	"context"
	"errors"
	"net"
	"os"

	"dlm/client"
)

const guardianVerb = "__guardian"

var (
	errGuardian   = errors.New("the watchdog terminated the command")
	errLimitClose = errors.New("the hold limit was about to expire")
	errTooClose   = errors.New("the lease was about to expire")
	errBeyondUs   = errors.New("some of its processes belong to another user")
)

func guardianMain() int { return exitUsage }

func lookPath(name string) (string, error) {
	return "", &exitError{exitCannotRun, errors.New("'dlm lock' requires Linux: on other systems it cannot terminate the command in time")}
}

func replace(net.Conn, string, []string, []string) error { return errors.ErrUnsupported }

// estate is for the guardian.
type estate struct {
	session        uint64
	server, socket string
}

func notify(chan<- os.Signal) {}

func supervise(<-chan os.Signal, []*client.Lock, *lockFlags, estate, string, []string, []string) (int, error, error) {
	return 0, nil, errors.ErrUnsupported
}

func takeTurn(context.Context, string, uint64) (done func()) { return func() {} }

func samePerson(net.Conn) bool { return false }
