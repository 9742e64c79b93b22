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

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

// shortLifetime is that of the certificates until they have been rotated.
const shortLifetime = 40 * time.Second

// region is one region of the world, alone in its network.
type region struct {
	name, network string
	// subnet holds the first three bytes of its private addresses.
	subnet   string
	size     int
	replicas []*fleet.Replica
	gateways []*gateway
	pods     *world.Process
	client   *world.Machine
	// svids are the directories of its certificates, by identity.
	svids map[string]string
}

// site has three regions. West and east use the same private addresses for their pods and their
// gateways. The gateways of east are behind a load balancer, and the others have public addresses.
type site struct {
	*world.World
	west, east, south *region
	balancer          *balancer
	// daemons are the processes that are started again after a fault.
	daemons []*world.Process
	flows   []*flow
}

func (w *site) regions() []*region { return []*region{w.west, w.east, w.south} }

func newSite(t *testing.T) *site {
	w := &site{
		World: world.New(t, "west", "east", "south"),
		west:  &region{name: "west", network: "aws-west", subnet: "172.20.0", size: 3},
		east:  &region{name: "east", network: "gcp-east", subnet: "172.20.0", size: 3},
		south: &region{name: "south", network: "dc-south", subnet: "172.21.0", size: 1},
	}
	w.BeforeRemoval(w.keepLogs)
	w.Must(w.Net.Base(wan.RTT(40 * time.Millisecond)))
	began := time.Now()
	for _, r := range w.regions() {
		r.svids = map[string]string{}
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

func (w *site) startReplicas(r *region) {
	for i := range r.size {
		w.publicHost(r, fmt.Sprint(r.name, "-", i), firstReplica+i, "tcp dport { 7443, 7946 }", "udp dport 7946")
	}
	w.Federate(world.Region{Name: r.name, Replicas: r.size, Network: r.network})
	w.Voters(r.name)
	r.replicas = w.Replicas(r.name)
}

// prints waits until the output of a command matches a regular expression.
func (w *site) prints(r *region, pattern string, args ...string) (out string) {
	w.Helper()
	w.Await(fmt.Sprintf("%v in %s to print %q", args, r.name, pattern), func() error {
		result := r.replicas[0].CLI(args...)
		if out = result.Out; !regexp.MustCompile(pattern).MatchString(out) {
			return errors.New(out + result.Err)
		}
		return nil
	})
	return out
}

func (w *site) setLifetime(lifetime time.Duration) {
	w.Helper()
	w.Admin(w.west.name, "ca", "set", "--workload", lifetime.String(), "--yes")
	for _, r := range w.regions() {
		w.prints(r, "workload "+strings.TrimSuffix(lifetime.String(), "0m0s"), "ca", "status")
	}
}

// shows waits until the status of every replica of a region has all of these facts.
func (w *site) shows(r *region, want ...string) {
	w.Helper()
	for _, replica := range r.replicas {
		w.Await(fmt.Sprintf("the status of %v to show %q", replica, want), func() error {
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
func (w *site) healthy() {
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
func (w *site) reports(r *region, code string) {
	w.Helper()
	w.Await(fmt.Sprintf("check in %s to report %s", r.name, code), func() error {
		problems, err := r.replicas[0].Problems()
		if problems[code] == nil {
			return errors.Join(fmt.Errorf("found %v", problems), err)
		}
		w.Logf("check in %s: %s: %s: %s", r.name, code, problems[code].GetSubject(), problems[code].GetFound())
		return nil
	})
}

// checkIsClean waits until check finds no error and no warning about gateways or regions.
func (w *site) checkIsClean() {
	w.Helper()
	about := regexp.MustCompile("gateway|path|lane|network|region|claimed")
	for _, r := range w.regions() {
		w.Await("a clean check in "+r.name, func() error {
			problems, err := r.replicas[0].Problems()
			delete(problems, "region-flapping") // three scenarios in a row cut off east, which check remembers for ten minutes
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
func (w *site) restore() {
	w.Helper()
	began := time.Now()
	w.Must(w.Net.Heal())
	for _, replica := range w.Replicas("") {
		if !replica.Running() {
			replica.Start()
		}
	}
	// A grpc-go server that starts while no replica answers can stay NOT_SERVING for minutes.
	for _, replica := range w.Replicas("") {
		replica.Ready()
	}
	w.restartDaemons()
	w.healthy()
	w.recovers(began)
}

// scenario runs a subtest. If that fails, it restores the world for the next one.
func (w *site) scenario(name string, play func()) {
	passed := w.Step(name, func() {
		w.Log("begins at", time.Now().Format("15:04:05.000"))
		play()
	})
	if !passed {
		w.restore()
	}
}

// keepLogs copies the logs to the directory in FEDERATOR_LAB_RESULTS, if that is set.
func (w *site) keepLogs() {
	results := os.Getenv("FEDERATOR_LAB_RESULTS")
	if results == "" {
		return
	}
	logs, _ := filepath.Glob(filepath.Join(w.Dir, "*", "*.log")) // the pattern is valid
	for _, path := range logs {
		text, err := os.ReadFile(path)
		name := filepath.Base(filepath.Dir(path)) + "." + filepath.Base(path)
		w.Must(errors.Join(err, os.MkdirAll(results, 0o755), os.WriteFile(filepath.Join(results, name), text, 0o644)))
	}
}
