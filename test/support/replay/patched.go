//go:build replay

package replay

import "runtime"

const patched = true

func setSeed(seed uint64)   { runtime.ReplaySeed(seed) }
func clock() *int64         { return runtime.ReplayClock() }
func setClock(ahead *int64) { runtime.SetReplayClock(ahead) }
