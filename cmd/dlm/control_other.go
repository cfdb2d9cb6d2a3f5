//go:build !linux

package main

import "net"

func samePerson(net.Conn) bool { return false }
