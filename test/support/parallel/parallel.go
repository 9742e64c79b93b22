// Package parallel lets more tests run at once than the machine has CPUs. It is for tests
// that mostly wait for timers and processes.
package parallel

import (
	"flag"
	"runtime"
	"strconv"
)

// Limit lets up to n parallel tests run at a time, or fewer under the race detector. The flag
// -parallel overrides it. Call it from TestMain.
func Limit(n int) {
	flag.Parse()
	parallel := flag.Lookup("test.parallel")
	if parallel.Value.String() != strconv.Itoa(runtime.GOMAXPROCS(0)) {
		return
	}
	if err := parallel.Value.Set(strconv.Itoa(max(2, n/cost))); err != nil {
		panic(err)
	}
}
