//go:build !linux && !darwin

package main

import "net"

const abstractSockets = false

func sameUserOrRoot(net.Conn) bool { return false }
