package interfaces

import (
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/test/support/must"
)

func TestCacheFollowsTheMachine(t *testing.T) {
	runtime.LockOSThread() // the thread gets a network namespace of its own
	original := must.Get(os.Open("/proc/thread-self/ns/net"))
	defer original.Close()
	if _, err := exec.LookPath("ip"); err != nil || unix.Unshare(unix.CLONE_NEWNET) != nil {
		t.Skip("this requires root and ip")
	}
	// If this is the main thread, it outlives the test, and /proc/net shows its namespace to the other tests.
	defer func() { must.OK(t, unix.Setns(int(original.Fd()), unix.CLONE_NEWNET)) }()
	var cache Cache
	defer cache.Close()
	for _, step := range []struct {
		command string
		has     bool
	}{
		{"link set lo up", false},
		{"address add 192.0.2.1/24 dev lo", true},
		{"link set lo down", false},
		{"link set lo up", true},
		{"address del 192.0.2.1/24 dev lo", false},
	} {
		must.OK(t, exec.Command("ip", strings.Fields(step.command)...).Run())
		if has := must.Get(cache.Look()).Has(netip.MustParseAddr("192.0.2.1")); has != step.has {
			t.Errorf("after ip %s, the machine has the address: %t, expected %t", step.command, has, step.has)
		}
	}
	if allocations := testing.AllocsPerRun(100, func() { must.Get(cache.Look()) }); allocations > 1 {
		t.Errorf("a look without a change makes %.0f allocations, so it has read the interfaces again", allocations)
	}
}
