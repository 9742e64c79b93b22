//go:build !linux

package port

import "net"

func acceptUnpolled(net.Listener) (incoming, bool) { return nil, false }
