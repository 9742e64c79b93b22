//go:build !linux

package capture

import "errors"

var errNotLinux = errors.New("traffic capture requires Linux")

// Install fails, because only Linux has nftables.
func Install(Config) error { return errNotLinux }

// Present fails, because only Linux has nftables.
func Present(namespace string) (bool, error) { return false, errNotLinux }
