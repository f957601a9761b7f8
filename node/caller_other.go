//go:build !linux

package node

import "net"

func callerOf(net.Conn) caller { return unknownCaller }
