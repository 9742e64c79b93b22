//go:build !linux

package priority

// Raise changes nothing here.
func Raise() {}

// Normal runs f.
func Normal(f func() error) error { return f() }
