//go:build e2e

package networks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/internal/test/xdsserver"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/test/internal/network"
	"github.com/federator/federator/test/internal/network/wan"
)

const (
	// patience bounds every wait.
	patience = 2 * time.Minute
	// shortLifetime is that of the certificates until they have been rotated.
	shortLifetime = 40 * time.Second
)

// region is one region of the world, alone in its network.
type region struct {
	name, network string
	// subnet holds the first three bytes of its private addresses.
	subnet   string
	size     int
	replicas []*fleet.Replica
	gateways []*gateway
	pods     *daemon
	client   *network.Host
}

// world has three regions. West and east use the same private addresses for their pods and their
// gateways. The gateways of east are behind a load balancer, and the others have public addresses.
type world struct {
	*fleet.Fleet
	net               *network.Network
	west, east, south *region
	balancer          *balancer
	daemons           []*daemon
	flows             []*flow
}

func (w *world) regions() []*region { return []*region{w.west, w.east, w.south} }

func newWorld(t *testing.T) *world {
	w := &world{
		net:   network.Need(t, 1, "west", "east", "south"),
		west:  &region{name: "west", network: "aws-west", subnet: "172.20.0", size: 3},
		east:  &region{name: "east", network: "gcp-east", subnet: "172.20.0", size: 3},
		south: &region{name: "south", network: "dc-south", subnet: "172.21.0", size: 1},
	}
	if xdsserver.Envoy() == "" {
		t.Fatal(xdsserver.NoEnvoy)
	}
	binary, err := fleet.Binary("../..", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	w.Fleet = fleet.New(t, binary)
	w.BeforeRemoval(w.keepLogs)
	w.Machines = func(region, name string) (fleet.Machine, error) { return w.net.Host(region, name) }
	w.must(w.net.Base(wan.RTT(40 * time.Millisecond)))
	began := time.Now()
	for _, r := range w.regions() {
		w.Serve(r.name, w.servicesFile(r))
		w.startReplicas(r)
	}
	w.setLifetime(shortLifetime)
	for _, r := range w.regions() {
		w.startPods(r)
		w.startGateways(r)
	}
	w.applyPolicies()
	w.healthy()
	w.startClients()
	w.recovers(began)
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) until(what string, try func() error) {
	w.Helper()
	w.Until(patience, what, try)
}

func (w *world) startReplicas(r *region) {
	for i := range r.size {
		name := fmt.Sprint(r.name, "-", i)
		w.publicHost(r, name, firstReplica+i, "tcp dport { 7443, 7946 }", "udp dport 7946")
		replica := w.Place(r.name, name)
		if r == w.west && i == 0 {
			args := []string{"init", "--trust-domain", fleet.TrustDomain, "--recovery-key-file", filepath.Join(w.Dir, "recovery.key"), "--network", r.network}
			replica.Near(append(args, replica.Placing()...)...).OK(w)
		} else {
			issuer := r
			if i == 0 {
				issuer = w.west
			}
			token := strings.TrimSpace(w.run(issuer, "token", "create"))
			w.until(name+" to join", func() error { return failure(replica.Join(token, "--network", r.network)) })
		}
		replica.Start()
		replica.Ready()
		r.replicas = append(r.replicas, replica)
	}
	w.Voters(r.name)
}

func failure(result fleet.Result) error {
	if result.Code != 0 {
		return fmt.Errorf("exit code %d: %s%s", result.Code, result.Err, result.Out)
	}
	return nil
}

// run repeats a command in a region until it succeeds, and returns its output.
func (w *world) run(r *region, args ...string) string {
	w.Helper()
	var result fleet.Result
	w.until(fmt.Sprint(args, " in ", r.name), func() error {
		result = r.replicas[0].CLI(args...)
		return failure(result)
	})
	return result.Out
}

// prints waits until the output of a command matches a regular expression.
func (w *world) prints(r *region, pattern string, args ...string) (out string) {
	w.Helper()
	w.until(fmt.Sprintf("%v in %s to print %q", args, r.name, pattern), func() error {
		result := r.replicas[0].CLI(args...)
		if out = result.Out; !regexp.MustCompile(pattern).MatchString(out) {
			return errors.New(out + result.Err)
		}
		return nil
	})
	return out
}

func (w *world) setLifetime(lifetime time.Duration) {
	w.Helper()
	w.run(w.west, "ca", "set", "--workload", lifetime.String(), "--yes")
	for _, r := range w.regions() {
		w.prints(r, "workload "+strings.TrimSuffix(lifetime.String(), "0m0s"), "ca", "status")
	}
}

// shows waits until the status of every replica of a region has all of these facts.
func (w *world) shows(r *region, want ...string) {
	w.Helper()
	for _, replica := range r.replicas {
		w.until(fmt.Sprintf("the status of %v to show %q", replica, want), func() error {
			return replica.Call(func(ctx context.Context, agent pb.OperatorClient) error {
				status, err := agent.Status(ctx, &pb.StatusRequest{})
				found := facts(status)
				if err == nil && slices.ContainsFunc(want, func(fact string) bool { return !slices.Contains(found, fact) }) {
					err = fmt.Errorf("found %q", found)
				}
				return err
			})
		})
	}
}

func facts(status *pb.StatusResponse) []string {
	topology := status.GetTopology()
	found := []string{fmt.Sprint(topology.GetLanes().GetMissing(), " lanes are missing")}
	for _, r := range status.GetRegions() {
		found = append(found, fmt.Sprintf("region %s is %s", r.GetName(), r.GetReach()))
	}
	for _, g := range topology.GetGateways() {
		found = append(found, fmt.Sprintf("gateway %s is %s", g.GetName(), g.GetState()))
	}
	for _, p := range topology.GetPaths() {
		found = append(found, fmt.Sprintf("path to %s is %s", p.GetRegion(), p.GetState()), fmt.Sprintf("%d gateways reach %s", len(p.GetGateways()), p.GetRegion()))
	}
	return found
}

// healthy waits until every replica shows all regions, gateways and paths in working order.
func (w *world) healthy() {
	w.Helper()
	for _, r := range w.regions() {
		want := []string{"0 lanes are missing"}
		for _, other := range w.regions() {
			state := "ready"
			if other != r {
				state = "registered"
				want = append(want, "region "+other.name+" is reachable", "path to "+other.name+" is up", "2 gateways reach "+other.name)
			}
			for _, g := range other.gateways {
				want = append(want, "gateway "+g.name+" is "+state)
			}
		}
		w.shows(r, want...)
	}
}

// reports waits until check finds a problem in a region.
func (w *world) reports(r *region, code string) {
	w.Helper()
	w.until(fmt.Sprintf("check in %s to report %s", r.name, code), func() error {
		problems, err := r.replicas[0].Problems()
		if problems[code] == nil {
			return errors.Join(fmt.Errorf("found %v", problems), err)
		}
		w.Logf("check in %s: %s: %s: %s", r.name, code, problems[code].GetSubject(), problems[code].GetFound())
		return nil
	})
}

// checkIsClean waits until check finds no error and no warning about gateways or regions.
func (w *world) checkIsClean() {
	w.Helper()
	about := regexp.MustCompile("gateway|path|lane|network|region|claimed")
	for _, r := range w.regions() {
		w.until("a clean check in "+r.name, func() error {
			problems, err := r.replicas[0].Problems()
			for code, p := range problems {
				if about.MatchString(code) && p.GetSeverity() != "info" {
					return fmt.Errorf("found %v", p)
				}
			}
			return err
		})
	}
}

// restore ends every fault, and waits until the calls are back where they were.
func (w *world) restore() {
	w.Helper()
	began := time.Now()
	w.must(w.net.Heal())
	for _, replica := range w.Replicas("") {
		if !replica.Running() {
			replica.Start()
		}
	}
	// A grpc-go server that starts while no replica answers can stay NOT_SERVING for minutes.
	for _, replica := range w.Replicas("") {
		replica.Ready()
	}
	w.start(w.daemons...)
	w.healthy()
	w.recovers(began)
}

// scenario runs a subtest. If that fails, it restores the world for the next one.
func (w *world) scenario(name string, play func()) {
	parent := w.TB.(*testing.T)
	passed := parent.Run(name, func(t *testing.T) {
		w.TB = t
		defer func() { w.TB = parent }()
		t.Log("begins at", time.Now().Format("15:04:05.000"))
		play()
	})
	if !passed {
		w.restore()
	}
}

// keepLogs copies the logs to the directory in FEDERATOR_LAB_RESULTS, or else prints their ends
// after a failure.
func (w *world) keepLogs() {
	results := os.Getenv("FEDERATOR_LAB_RESULTS")
	logs, _ := filepath.Glob(filepath.Join(w.Dir, "*", "*.log")) // the pattern is valid
	for _, path := range logs {
		if results != "" {
			text, err := os.ReadFile(path)
			name := filepath.Base(filepath.Dir(path)) + "." + filepath.Base(path)
			w.must(errors.Join(err, os.MkdirAll(results, 0o755), os.WriteFile(filepath.Join(results, name), text, 0o644)))
		} else if w.Failed() {
			w.Logf("---- the end of %s\n%s", path, child.Tail(path, 20))
		}
	}
}
