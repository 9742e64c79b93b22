//go:build !linux

package smalldisk

// Make is only there on Linux.
func Make(string, int) (func() error, error) { return nil, ErrUnavailable }

// MakeFreezable is only there on Linux.
func MakeFreezable(string, int) (func() error, error) { return nil, ErrUnavailable }

// Freeze is only there on Linux.
func Freeze(string) (func() error, error) { return nil, ErrUnavailable }
