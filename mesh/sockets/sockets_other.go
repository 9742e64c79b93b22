//go:build !linux

package sockets

import "errors"

// List fails, because it needs Linux.
func List() ([]TCP, error) { return nil, errors.ErrUnsupported }

// Reset fails, because it needs Linux.
func Reset(ID) error { return errors.ErrUnsupported }
