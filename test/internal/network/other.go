//go:build !linux

package network

import (
	"context"
	"net"
	"net/netip"
	"os"
	"os/exec"
)

// namespace cannot be made here.
type namespace struct {
	id    uint64
	close func()
}

func newNamespace() (*namespace, error) { return nil, ErrUnavailable }

func (n *namespace) do(func() error) error { return ErrUnavailable }

func (n *namespace) dial(context.Context, string, string) (net.Conn, error) {
	return nil, ErrUnavailable
}

func (n *namespace) layRegion(netip.Prefix, netip.Prefix) (*os.File, error) {
	return nil, ErrUnavailable
}

func (n *namespace) layHost(*namespace, int, netip.Prefix, netip.Addr) error {
	return ErrUnavailable
}

func (n *namespace) enforce([]rule) error { return ErrUnavailable }

func ofHost(*exec.Cmd) {}

func (n *namespace) readdress(netip.Prefix, netip.Prefix, netip.Addr) error { return ErrUnavailable }

func (n *namespace) routeVia(netip.Addr, netip.Addr, bool) error { return ErrUnavailable }

func (n *namespace) removeLink(int) error { return ErrUnavailable }

func (n *namespace) killProcesses() error { return ErrUnavailable }

// tap cannot be opened here.
type tap struct{}

func (n *namespace) openTap(func(int, bool) bool) (*tap, error) { return nil, ErrUnavailable }

func (t *tap) whenReadable(func())   {}
func (t *tap) next() ([]byte, error) { return nil, ErrUnavailable }
func (t *tap) checkDrops() error     { return ErrUnavailable }
func (t *tap) close() error          { return ErrUnavailable }
