package main

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"strings"
)

// fittedRelease is the Go release whose runtime the patches were checked against. A new release can add a source of chance
// although every patch still applies, so change this only if make replay SEEDS=10 RUNS=2 then passes.
const fittedRelease = "go1.27"

//go:embed _runtime/replay.go
var addedToRuntime string

// patch replaces text in a file under GOROOT/src, where that text must occur count times.
type patch struct {
	file, old, new string
	count          int
}

func replace(file, old, new string) patch  { return patch{file, old, new, 1} }
func before(file, old, added string) patch { return replace(file, old, added+"\n"+old) }
func after(file, old, added string) patch  { return replace(file, old, old+"\n"+added+"\n") }

func hashKeys(file string, count int) patch {
	return patch{"internal/runtime/maps/" + file, "typ.Hasher(", "replayHash(typ, ", count}
}

// hashPointerKeys patches the functions for keys of one word, which compute the hash themselves.
func hashPointerKeys(file string, count int) patch {
	const inlined = "if memHashAESImplemented && UseAeshash {"
	const pointers = "if typ.Key.Pointers() { k := key; hash = replayHash(typ, abi.NoEscape(unsafe.Pointer(&k)), m.seed) } else "
	return patch{"internal/runtime/maps/" + file, inlined, pointers + inlined, count}
}

func patches() []patch {
	return []patch{
		// Random numbers, select, and timers of the same instant draw from the seed.
		after("runtime/rand.go", "func rand() uint64 {", "if x, ok := replayRand(); ok { return x }"),
		replace("runtime/select.go", "cheaprandn(uint32(norder + 1))", "randn(uint32(norder + 1))"),
		replace("runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(replayNext(&replay.inside))"),

		// So does the scheduler. Real time decides nothing: a system call keeps the processor, and a mutex never starves.
		after("runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {", "if gp.bubble != nil { replayPut(gp, false); return }"),
		before("runtime/proc.go", "if preempted && sched.gcwaiting.Load() {", "if gp.bubble != nil { replayPut(gp, preempted); schedule() }"),
		replace("runtime/proc.go", "goschedImpl(gp, false)\n}\n\nfunc gopreempt_m", // a large allocation yields if preemption is requested
			"goschedImpl(gp, true)\n}\n\nfunc gopreempt_m"),
		before("runtime/netpoll.go", "gopark(netpollblockcommit,",
			`if getg().bubble != nil { fatal("a replay cannot wait for a real socket; open it with package sockets") }`),
		before("runtime/proc.go", "// Poll network.\n", "if gp := replayGet(); gp != nil { return gp, false, false }"),
		before("runtime/proc.go", "// Retake the P if it's there for more", "if thread.gp.bubble != nil { thread.resume(); goto done }"),
		after("runtime/sema.go", "func internal_sync_nanotime() int64 {", "if getg().bubble != nil { return 1 }"),
		after("runtime/synctest.go", "gopark(synctestidle_c, nil, waitReasonSynctestRun, traceBlockSynctest, 0)", "replayCollect()"),

		// A select starts the timers of its channels in the order of their locks, which must not be that of their addresses.
		after("runtime/chan.go", "\tlock mutex\n", "replayNumber uintptr"),
		after("runtime/chan.go", "c.dataqsiz = uint(size)", "replay.channels++; c.replayNumber = replay.channels"),
		replace("runtime/select.go", "return uintptr(unsafe.Pointer(c))", "return c.replayNumber"),

		// The order of a map depends neither on the process nor on heap addresses.
		{"internal/runtime/maps/runtime_alg.go", "bootstrapRand()", "uint64(i+1) * 0x9e3779b97f4a7c15", 2},
		replace("runtime/alg.go", "if t.TFlag&abi.TFlagRegularMemory != 0 {\n\t\t// Handle ptr sizes",
			"if k := t.Kind(); k == abi.Pointer || k == abi.Chan || k == abi.UnsafePointer { return replayHashPointer(p, h) }\n"+
				"if t.TFlag&abi.TFlagRegularMemory != 0 && !t.Pointers() {\n// Handle ptr sizes"),
		replace("runtime/mheap.go", "case _KindSpecialBubble:", "case _KindSpecialBubble, replayKindIdentity:"),
		after("internal/runtime/maps/runtime.go", "func rand() uint64",
			"\n//go:linkname replayHash\nfunc replayHash(t *abi.MapType, key unsafe.Pointer, seed uintptr) uintptr"),
		hashKeys("map.go", 5),
		hashKeys("runtime.go", 2),
		hashKeys("table.go", 4),
		hashPointerKeys("runtime_fast32.go", 3),
		hashPointerKeys("runtime_fast64.go", 3),

		// Goroutines and timers inherit the wall clock of the goroutine that creates them.
		after("runtime/runtime2.go", "coroarg *coro // argument during coroutine transfers", "replayClock *int64"),
		after("runtime/proc.go", "newg.bubble = callergp.bubble", "newg.replayClock = callergp.replayClock"),
		after("runtime/time.go", "type timer struct {", "replayClock *int64"),
		before("runtime/time.go", "t.modify(when, period, f, arg, 0)\n\tt.init = true", "t.replayClock = getg().replayClock"),
		after("runtime/time.go", "gp.bubble = bubble", "gp.replayClock = t.replayClock"),
		before("runtime/time.go", "sec = bubble.now / (1000 * 1000 * 1000)", "return replayNow(bubble.now)"),
		replace("time/time.go", "var startNano int64 = runtimeNano() - 1", "var startNano int64"),
	}
}

// patchRuntime returns the contents of the changed and added files, by their path under GOROOT/src.
func patchRuntime(goroot, release string) (map[string]string, error) {
	if version.Lang(release) != fittedRelease {
		return nil, fmt.Errorf("it was written for %s", fittedRelease)
	}
	files := map[string]string{"runtime/replay.go": addedToRuntime}
	for _, p := range patches() {
		if files[p.file] == "" {
			original, err := os.ReadFile(filepath.Join(goroot, "src", p.file))
			if err != nil {
				return nil, err
			}
			files[p.file] = string(original)
		}
		if count := strings.Count(files[p.file], p.old); count != p.count {
			return nil, fmt.Errorf("%s contains %q %d times, expected %d", p.file, p.old, count, p.count)
		}
		files[p.file] = strings.ReplaceAll(files[p.file], p.old, p.new)
	}
	return files, nil
}

// writeOverlay writes the patched files into dir, and returns the file for go's flag -overlay.
func writeOverlay(dir, goroot, release string) (string, error) {
	files, err := patchRuntime(goroot, release)
	if err != nil {
		return "", fmt.Errorf("the overlay does not fit the runtime of %s: %w; use %s, or adapt test/replay/overlay.go",
			release, err, fittedRelease)
	}
	replaced := map[string]string{}
	for name, content := range files {
		// go ignores the name, and the suffix keeps the file out of ./...
		patched := filepath.Join(dir, strings.ReplaceAll(name, "/", "-")+".txt")
		if err := os.WriteFile(patched, []byte(content), 0o644); err != nil {
			return "", err
		}
		replaced[filepath.Join(goroot, "src", name)] = patched
	}
	encoded, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, encoded, 0o644)
}
