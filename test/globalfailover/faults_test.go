//go:build e2e

package globalfailover

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"math/bits"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

var rows = flag.String("rows", "", "a regular expression for the rows of the table of faults, such as '^1[0-5] '")

const (
	// settleWithin is the time that public DNS has after a fault.
	settleWithin = 5 * time.Second
	// observeFor is longer, because a wrong withdrawal comes only when a failure has been detected.
	observeFor = 7 * time.Second
)

// The ways in which a part fails.
const (
	killed     = "killed"
	poweredOff = "powered off"
	missing    = "missing"
	expired    = "expired"
	misnamed   = "for another name"
	moved      = "moved"
	advertised = "advertised"
)

// faults is one row of the table. Each field is empty, or the way in which that part of the region us-west fails.
type faults struct{ gateway, replicas, backends, certificate, address string }

// table returns the rows in which an odd number of the five parts fails. They contain every combination of any four parts, in half
// of the time that all rows would take. Each part fails in each of its ways about equally often, in random rows.
func table(random *rand.Rand) []faults {
	var failing []uint // a bit for each part
	for parts := range uint(1 << 5) {
		if bits.OnesCount(parts)%2 == 1 {
			failing = append(failing, parts)
		}
	}
	all := make([]faults, len(failing))
	fail := func(bit int, part func(*faults) *string, ways ...string) {
		turn := 0
		for _, row := range random.Perm(len(all)) {
			if failing[row]>>bit&1 == 1 {
				*part(&all[row]) = ways[turn%len(ways)]
				turn++
			}
		}
	}
	fail(0, func(f *faults) *string { return &f.gateway }, killed, poweredOff)
	fail(1, func(f *faults) *string { return &f.replicas }, killed, poweredOff)
	fail(2, func(f *faults) *string { return &f.backends }, killed, poweredOff)
	fail(3, func(f *faults) *string { return &f.certificate }, missing, expired, misnamed)
	fail(4, func(f *faults) *string { return &f.address }, moved, advertised)
	return all
}

func (f faults) String() string {
	var parts []string
	names := []string{"gateway", "replicas", "backends", "certificate", "address"}
	for i, way := range []string{f.gateway, f.replicas, f.backends, f.certificate, f.address} {
		if way != "" {
			parts = append(parts, names[i]+" "+way)
		}
	}
	return strings.Join(parts, ", ")
}

// After any combination of faults in one region, public DNS leads only to working gateways, and to every one of those.
func TestCombinationsOfFaults(t *testing.T) {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("FEDERATOR_SEED=%d chooses how each part fails", seed)
	w := newEdge(t)
	for row, f := range table(rand.New(rand.NewPCG(seed, 0))) {
		if name := strconv.Itoa(row) + " " + f.String(); regexp.MustCompile(*rows).MatchString(name) {
			w.play(name, f)
		}
	}
}

func (w *edge) play(name string, f faults) {
	balancer := w.restartEnvoyFor(f)
	serving := w.west
	if f.certificate == missing {
		serving = w.central
	}
	if f.address != "" && f.replicas != "" { // only they can publish the new address
		w.expect(name+": before the replicas fail", serving)
	}
	w.breakRunningParts(f)
	if f.gateway != "" || f.certificate != "" {
		serving = w.central
	}
	w.expect(name, serving)

	if f.replicas != "" {
		w.restartReplicas(f.replicas)
		if f.gateway != "" {
			w.expect(name+": when only the replicas are back", serving)
		}
	}
	w.repair(f, balancer)
}

// restartEnvoyFor causes the faults that take effect at the start of an Envoy, which needs the replicas.
func (w *edge) restartEnvoyFor(f faults) (balancer io.Closer) {
	r := w.west
	if f.certificate == missing {
		r.envoy.Kill()
		w.Must(os.RemoveAll(r.certificates))
	}
	switch {
	case f.address == advertised:
		var address string
		address, balancer = w.forward(r)
		w.startEnvoy(r, "--advertise", address)
		r.public = address
	case f.address == moved:
		r.gateway.ChangeAddress()
		w.startEnvoy(r)
	case f.certificate == missing:
		w.startEnvoy(r)
	}
	return balancer
}

func (w *edge) breakRunningParts(f faults) {
	r := w.west
	for _, replica := range w.Replicas(r.name) {
		switch f.replicas {
		case killed:
			replica.Kill()
		case poweredOff:
			w.Machine(r.name, replica.Name).PowerOff()
		}
	}
	switch f.certificate {
	case expired:
		w.install(r, w.ca.IssueUntil(time.Now().Add(-time.Minute), "www", host))
	case misnamed:
		w.install(r, w.ca.IssueUntil(time.Now().AddDate(0, 0, 30), "other", "other.example.com"))
	}
	switch f.gateway {
	case killed:
		r.envoy.Kill()
	case poweredOff:
		r.gateway.PowerOff()
	}
	if f.backends == poweredOff {
		r.backend.machine.PowerOff()
	}
	if f.backends != "" {
		w.Must(r.backend.Close())
	}
}

// expect observes the answers and the gateways. The client of us-west must get this region, and the others their own.
func (w *edge) expect(name string, serving *edgeRegion) {
	start := time.Now()
	var lastWrong time.Duration
	var lastError error
	samples := time.NewTicker(200 * time.Millisecond)
	defer samples.Stop()
	for ; ; <-samples.C {
		began := time.Since(start)
		if err := w.leadsTo(serving, w.central, w.east); err != nil {
			lastWrong, lastError = began, err
		}
		if began >= observeFor {
			break
		}
	}
	if lastWrong >= settleWithin {
		w.Errorf("%s: after %s: %v", name, lastWrong.Round(100*time.Millisecond), lastError)
		return
	}
	w.Logf("%s: last wrong after %s", name, lastWrong.Round(100*time.Millisecond))
}

func (w *edge) restartReplicas(way string) {
	replicas := w.Replicas(w.west.name)
	for _, r := range replicas {
		if way == poweredOff {
			w.Machine(r.Region, r.Name).PowerOn()
		}
		r.Start("--config", w.config)
	}
	for _, r := range replicas {
		r.Ready()
	}
}

func (w *edge) repair(f faults, balancer io.Closer) {
	r := w.west
	if f.backends == poweredOff {
		r.backend.machine.PowerOn()
	}
	if f.backends != "" {
		r.backend.Server = r.backend.machine.ServeText(8080, r.name)
	}
	if f.gateway == poweredOff {
		r.gateway.PowerOn()
	}
	if balancer != nil {
		w.Must(balancer.Close())
	}
	w.install(r, w.validCertificate())
	w.startEnvoy(r) // which also shows that the replicas are back
	w.Await("the region to serve again after: "+f.String(), func() error {
		for _, other := range []*edgeRegion{w.central, w.east} {
			status, err := w.Replica(other.name).RegionStatus(r.name)
			if err != nil || status.GetReach() != "reachable" {
				return fmt.Errorf("%s finds %v, %v", other.name, status, err)
			}
		}
		return w.leadsTo(w.west, w.central, w.east)
	})
}
