//go:build !linux

package mesh

import (
	"context"
	"errors"
	"net"
	"os/exec"
)

// DialCheck fails, because only Linux has sidecars.
func (*Sidecar) DialCheck(context.Context, string, string) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

// StartCheck fails, because only Linux has sidecars.
func (*Sidecar) StartCheck(*exec.Cmd) error { return errors.ErrUnsupported }
