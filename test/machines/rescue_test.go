//go:build e2e

package machines

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

// Without a reset, a client that has no timeout waits for 15 minutes. One program has a service, and the other is only a client.
func TestRunFreesItsProgramFromADarkRegion(t *testing.T) {
	w := newSiteWithResolver(t)
	const service = "shop/far"
	serve := func(region string) *world.Process {
		flags := []string{"--service", service, "--port", "http=8080", "--check", "http:/", "--check-timeout", "10s", "--"}
		p := w.NewMachine(region).As(service).Run("server", slices.Concat(flags, world.Self(loggingServerRole, region))...)
		w.answersIn("west", service, p)
		return p
	}
	serve("east")
	resolver, _, _ := strings.Cut(w.Replica("west").DNS, ":")
	m := w.NewMachine("west")
	m.Setup = "mount --bind " + w.File("resolv.conf", "nameserver "+resolver+"\n") + " /etc/resolv.conf"
	call := world.Self(callerRole, "http://"+fleet.ServiceName(service)+":8080/", "wait")
	flags := []string{"--service", "shop/caller", "--port", "http=8080", "--check", "ttl:1h", "--"}
	wrapped := m.As("shop/caller").Run("caller", slices.Concat(flags, call)...)
	onlyClient := w.NewMachine("west")
	onlyClient.Setup = m.Setup
	programs := []*world.Process{wrapped, onlyClient.AsCaller("shop/job").Run("job", slices.Concat([]string{"--"}, call)...)}
	neighbour := m.Launch("neighbour", m.Command(call...))
	for _, p := range append(programs, neighbour) {
		p.AwaitOutput(" east\n")
	}
	serve("west")

	dark := time.Now()
	w.Must(w.Net.Isolate("east"))
	for _, p := range programs {
		p.AwaitOutput(" west\n")
		failed := len(logged(p, "failed", dark.Add(-time.Second)))
		t.Logf("a program recovered after %s, and %d of its calls failed", logged(p, "west", dark)[0], failed)
	}
	if neighbour.Says(" west\n") == nil || neighbour.Says(" failed\n") == nil {
		t.Error("expected another program of the machine to be left alone")
	}
}
