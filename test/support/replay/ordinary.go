//go:build !replay

package replay

const patched = false

func setSeed(uint64)  {}
func clock() *int64   { return nil }
func setClock(*int64) {}
