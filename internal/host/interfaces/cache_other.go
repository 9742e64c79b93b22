//go:build !linux

package interfaces

// Cache keeps nothing, because only Linux announces changes to it.
type Cache struct{}

// Look is [Look].
func (*Cache) Look() (Machine, error) { return Look() }

// Close does nothing.
func (*Cache) Close() {}
