package network

import (
	"flag"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// Isolated reports whether a top-level test runs in a host of its own, where it may change the firewall of its loopback
// addresses. If it does not, Isolated runs the test again in a new host, and the caller must return.
func Isolated(t *testing.T) bool {
	t.Helper()
	own, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	// The second run has the namespace of the first as its argument.
	if outer := flag.Arg(0); strings.HasPrefix(outer, "net:") && outer != own {
		return true
	}
	// The other tests of this process start programs that would inherit a raised priority, and starve the replicas.
	n, err := newNetwork(1, "isolated")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = n.Close() }()
	h, err := n.Host("isolated", "test")
	if err != nil {
		t.Fatal(err)
	}
	var output strings.Builder
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+regexp.QuoteMeta(t.Name())+"$", own)
	again.Stdout, again.Stderr = &output, &output
	err = h.Start(again)
	if err == nil {
		err = again.Wait()
	}
	t.Logf("in a host of its own:\n%s", &output)
	if err != nil {
		t.Fatal(err)
	}
	return false
}
