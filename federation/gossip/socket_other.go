//go:build !linux

package gossip

import "net"

func withRawCalls(conn net.PacketConn) net.PacketConn { return conn }
