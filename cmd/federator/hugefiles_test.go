package main

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/suite"
)

// allocated returns how many bytes the process allocates while it runs a function.
func allocated(run func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// A file of very many tiny items, or of nested aliases, can make a YAML parser allocate far more than the size of the file.
// Every command that reads such a file must refuse it without doing so.
func TestFileReadersRefuseHugeInputInLittleMemory(t *testing.T) {
	suite.Full.Require(t)
	// fill returns about size bytes: item, repeated between before and after.
	fill := func(size int, before, item, after string) string {
		return before + strings.Repeat(item, (size-len(before)-len(after))/len(item)) + after
	}
	// The "billion laughs": ten levels of YAML aliases, each of which repeats the level below ten times.
	laughs := "x-0: &a0 [a, a, a, a, a, a, a, a, a, a]\n"
	for i := 1; i < 10; i++ {
		laughs += fmt.Sprintf("x-%d: &a%[1]d [%s]\n", i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 10))
	}
	files := func(size int) map[string]string {
		return map[string]string{
			"a List":           fill(size, "kind: List\nitems: [", "a,", "]"),
			"a block list":     fill(size, "services:\n", "-\n", ""),
			"one service":      fill(size, "services:\n- name: a/b\n  endpoints: [", "a,", "]"),
			"JSON":             fill(size, `{"services": [`, "{},", "{}]}"),
			"keys":             fill(size, "{", "a,", "}"),
			"keys with values": fill(size, "", "a:\n", ""),
			"aliases":          laughs + "services: *a9\n",
		}
	}
	socket := " --socket " + serve(t, &fakeAgent{})
	// Each command gets invalid files of the given size, and may allocate 16 times as much.
	for command, size := range map[string]int{
		"validate -":                           4 << 20,
		"apply -" + socket:                     4 << 20,
		"services check -":                     4 << 20,
		"services convert --from consul -":     4 << 20,
		"services convert --from prometheus -": 4 << 20,
		"services convert --from endpoints -":  4 << 20,
	} {
		for name, text := range files(size) {
			var code int
			used := allocated(func() { _, _, code = runCLI(t, text, strings.Fields(command)...) })
			if limit := uint64(16 * size); code == exitOK || used > limit {
				t.Errorf("%s, %s: expected a refusal within %d MiB, found the exit code %d and %d MiB",
					command, name, limit>>20, code, used>>20)
			}
		}
	}
}
