//go:build !linux

package podagent

import (
	"context"
	"errors"
	"net"
)

func dialProgram(context.Context, string, string) (net.Conn, error) {
	return nil, errors.New("sidecars require Linux")
}
