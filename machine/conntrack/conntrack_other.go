//go:build !linux

package conntrack

import (
	"errors"
	"net/netip"
)

// List fails, because it needs Linux.
func List(func(netip.AddrPort) bool) ([]Entry, error) { return nil, errors.ErrUnsupported }

// DeleteUnanswered fails, because it needs Linux.
func DeleteUnanswered(func(netip.AddrPort) bool) error { return errors.ErrUnsupported }
