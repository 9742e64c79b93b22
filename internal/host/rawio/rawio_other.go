//go:build !linux || race

package rawio

import "net"

// PacketConn returns conn.
func PacketConn(conn net.PacketConn) net.PacketConn { return conn }

// Conn returns conn.
func Conn(conn net.Conn) net.Conn { return conn }
