// Package beside runs tests beside each other that wait for timers and processes more
// than they compute: more of them than the machine has CPUs.
package beside

import (
	"flag"
	"runtime"
	"strconv"
)

// Run has up to n tests that are t.Parallel run at a time, unless -parallel says how
// many; fewer under the race detector. TestMain calls it.
func Run(n int) {
	flag.Parse()
	parallel := flag.Lookup("test.parallel")
	if parallel.Value.String() != strconv.Itoa(runtime.GOMAXPROCS(0)) {
		return
	}
	if err := parallel.Value.Set(strconv.Itoa(max(2, n/cost))); err != nil {
		panic(err)
	}
}
