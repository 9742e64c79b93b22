//go:build !linux

package sockets

import (
	"context"
	"errors"
	"net/netip"
)

// List fails, because it needs Linux.
func (Namespace) List() ([]TCP, error) { return nil, errors.ErrUnsupported }

// Reset fails, because it needs Linux.
func (Namespace) Reset(ID) error { return errors.ErrUnsupported }

// ListServed fails, because it needs Linux.
func (Namespace) ListServed([]uint16) ([]TCP, error) { return nil, errors.ErrUnsupported }

// Get fails, because it needs Linux.
func (Namespace) Get(ID) (TCP, error) { return TCP{}, errors.ErrUnsupported }

// EndsHere is false, because it needs Linux.
func EndsHere(context.Context, netip.AddrPort) bool { return false }

// Endings needs Linux.
type Endings struct{}

// WatchEndings fails, because it needs Linux.
func (Namespace) WatchEndings(netip.Addr, []uint16) (*Endings, error) {
	return nil, errors.ErrUnsupported
}

// Next fails, because it needs Linux.
func (*Endings) Next(int) ([]TCP, bool, error) { return nil, false, errors.ErrUnsupported }

// Close does nothing.
func (*Endings) Close() error { return nil }

// FindFiles finds none, because it needs Linux.
func (Namespace) FindFiles() map[uint32]File { return nil }

// Shutdown fails, because it needs Linux.
func Shutdown(TCP, File) error { return errors.ErrUnsupported }

// OpenNamespace fails, because it needs Linux.
func OpenNamespace(int) (Namespace, error) { return Namespace{}, errors.ErrUnsupported }

// Has is false, because it needs Linux.
func (Namespace) Has(int) bool { return false }

// Connect fails, because it needs Linux.
func (Namespace) Connect(context.Context, netip.AddrPort) error { return errors.ErrUnsupported }

// Abort fails, because it needs Linux.
func Abort(TCP, File) error { return errors.ErrUnsupported }

// FilesOf finds none, because it needs Linux.
func FilesOf(int) map[uint32]File { return nil }
