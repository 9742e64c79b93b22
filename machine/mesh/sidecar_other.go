//go:build !linux

package mesh

import (
	"context"
	"errors"
	"net/netip"
	"os/exec"
	"time"
)

var errNotLinux = errors.New("--mesh requires Linux; run without it to register the program only")

// Sidecar exists only on Linux.
type Sidecar struct{}

// Preflight fails, because only Linux has nftables.
func Preflight(Options) error { return errNotLinux }

// Start fails, because only Linux has nftables.
func Start(context.Context, Options) (*Sidecar, error) { return nil, errNotLinux }

func (*Sidecar) StartProgram(*exec.Cmd) error { return errNotLinux }

func (*Sidecar) Processes() []int { return nil }

func (*Sidecar) Flush(context.Context, time.Duration) error { return errNotLinux }

func (*Sidecar) Ready(context.Context) error { return errNotLinux }

func (*Sidecar) MoveTo(netip.Addr) {}

func (*Sidecar) Stop() error { return nil }
