package main

import (
	"strings"
	"testing"
	"time"
)

func TestMeterEstimatesFromTheWorkDone(t *testing.T) {
	var out strings.Builder
	began := time.Now()
	m := newMeter(map[string]int64{"small": 10, "medium": 15, "large": 75}, began, &out)
	m.read("small", began.Add(time.Second))
	m.read("vendor/unlisted", began.Add(20*time.Second))
	m.read("medium", began.Add(30*time.Second))
	m.read("large/a.go:1:2: undefined: x", began.Add(31*time.Second))
	m.finish(began.Add(2 * time.Minute))
	const want = `Compiling 3 packages. Go caches them for later commands.
 25 % compiled, about 1m30s left
large/a.go:1:2: undefined: x
Compiled in 2m0s.
`
	if out.String() != want {
		t.Errorf("got:\n%swant:\n%s", &out, want)
	}
}
