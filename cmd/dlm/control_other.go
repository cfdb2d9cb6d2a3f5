//go:build !linux

package main

import "net"

func sameUserOrRoot(net.Conn) bool { return false }
