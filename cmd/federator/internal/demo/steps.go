package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

// victim is the region that the steps of "dev --story" break, and victimNumber is its number in [sites].
const (
	victim       = "us-west"
	victimNumber = 1
)

// lookUp checks that a region answers with its own endpoints if it has any, and otherwise with those of another region.
func (s *Story) lookUp(ctx context.Context) error {
	for _, site := range sites() {
		r := s.replicasIn(site.region)[0]
		local, err := s.resolve(ctx, r, "checkout")
		if err != nil {
			return err
		}
		s.Say("   in %s, shop/checkout resolves to %s", site.region, strings.Join(local, " "))
		for _, a := range local {
			if !strings.HasPrefix(a, fmt.Sprintf("127.10.%d.", site.number)) {
				return fmt.Errorf("expected %s to answer shop/checkout with its own endpoints, found %v", site.region, local)
			}
		}
		remote, err := s.resolve(ctx, r, "catalog") // this answer is only shown, and not checked
		if err != nil {
			return err
		}
		s.Say("   in %s, shop/catalog resolves to %s", site.region, strings.Join(remote, " "))
	}
	return s.awaitCallDestinations(ctx, "stay there", func(from, to string) bool { return from == to })
}

// resolve queries a replica for a service until it responds. An error response is not retried.
func (s *Story) resolve(ctx context.Context, r *Replica, service string) (addresses []string, err error) {
	ctx, cancel := withTimeLimit(ctx, extraWait)
	defer cancel()
	var bad badAnswer
	timeoutErr := s.await(ctx, r.Name+" to answer "+dnsName(service, s.Lab), func() error {
		if addresses, err = lookupA(ctx, r.DNS, dnsName(service, s.Lab)); errors.As(err, &bad) {
			return nil
		}
		return err
	})
	return addresses, cmp.Or(timeoutErr, err)
}

func (s *Story) failEndpoint(ctx context.Context) error {
	// us-west answers with its own endpoints. The other regions see them through the name that selects that region.
	unhealthy := s.endpointsIn(victim, "shop/checkout")[0]
	regionalName := "checkout.shop.svc." + victim + ".region." + s.Zone + "."
	start := time.Now()
	if err := post(ctx, unhealthy.FailURL); err != nil {
		return err
	}
	took, err := s.awaitAnswerEverywhere(ctx, start, regionalName, func(_ *Replica, addresses []string) bool {
		return !slices.Contains(addresses, unhealthy.ip()) && len(addresses) > 0
	})
	s.record(measurement{what: "a failing endpoint leaves every region's answers", since: start, took: took, limit: healthChangeWithin, err: err})
	start = time.Now()
	if err := post(ctx, unhealthy.RecoverURL); err != nil {
		return err
	}
	took, err = s.awaitAnswerEverywhere(ctx, start, regionalName, func(r *Replica, addresses []string) bool {
		inOtherZone := r.Region == victim && r.zone != unhealthy.Zone // this replica prefers the endpoints in its own zone
		return slices.Contains(addresses, unhealthy.ip()) || (inOtherZone && len(addresses) > 0)
	})
	s.record(measurement{what: "a recovered endpoint is back in every region's answers", since: start, took: took, limit: regionBackWithin, err: err})
	return nil
}

// post sends an empty POST. Its timeout is longer than any deadline of the scenario.
func post(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return err
	}
	answer, err := (&http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, 1<<10))
	return answer.Body.Close()
}

// killRegion kills the victim's replicas and endpoints. The other regions must drop it from their answers until it restarts.
func (s *Story) killRegion(ctx context.Context) error {
	before := s.calls()
	start := s.kill(s.replicasIn(victim), withEndpoints)
	if err := s.measureRemoval(ctx, "a killed region leaves the other regions' DNS answers", start, regionOutWithin, s.outside(victim)); err != nil {
		return err
	}
	s.recordNoFailedLookups(start, "DNS lookups in the other regions during the outage")
	if err := s.awaitCallDestinations(ctx, "leave "+victim, func(_, to string) bool { return !strings.Contains(to, victim) }); err != nil {
		return err
	}
	// Each connection to a killed endpoint may have one call in flight.
	s.record(s.calls().since(before, "gRPC calls during the outage (those in flight may fail)", len(s.endpointsIn(victim, "shop/checkout"))))
	start = time.Now()
	if err := s.restart(s.replicasIn(victim), withEndpoints); err != nil {
		return err
	}
	const what = "the region is back in the other regions' DNS answers"
	if err := s.measureReturn(ctx, what, start, regionBackWithin, "catalog", s.outside(victim)); err != nil {
		return err
	}
	s.awaitRecovery(ctx)
	return ctx.Err()
}

// killControlPlane kills only the victim's replicas. Its endpoints still work, so the other regions must keep using them.
func (s *Story) killControlPlane(ctx context.Context) error {
	start := s.kill(s.replicasIn(victim), replicasOnly)
	for _, r := range []*Replica{s.replicasIn("eu-central")[0], s.replicasIn("asia-east")[0]} {
		took, err := s.awaitVictimStale(ctx, r, start)
		s.record(measurement{what: "status in " + r.Region + " marks the data of us-west as stale", since: start, took: took, limit: staleWithin, err: err})
	}
	// The region must still be served after failure detection has had time to finish.
	if !wait.For(ctx, 5*time.Second) {
		return ctx.Err()
	}
	recent := time.Now().Add(-goneAfter) // only the answers from the end of that wait are checked
	s.record(s.checkVictimStillServed(recent, "the healthy endpoints of us-west stay in the other regions' DNS answers"))
	s.recordNoFailedLookups(start, "DNS lookups in the other regions during the outage")
	start = time.Now()
	if err := s.restart(s.replicasIn(victim), replicasOnly); err != nil {
		return err
	}
	took, err := s.awaitVictimFresh(ctx, s.replicasIn("asia-east")[0], start)
	s.record(measurement{what: "the replicas are back, and their data is fresh", since: start, took: took, limit: regionBackWithin, err: err})
	s.awaitRecovery(ctx)
	return ctx.Err()
}

func (s *Story) killReplicas(ctx context.Context) error {
	replicas := s.replicasIn("eu-central")
	leader, err := s.leader(ctx, replicas)
	if err != nil {
		return err
	}
	for _, target := range []struct {
		what    string
		replica *Replica
	}{{"leader", replicas[leader]}, {"follower", replicas[(leader+1)%len(replicas)]}} {
		start := s.kill([]*Replica{target.replica}, replicasOnly)
		if !wait.For(ctx, 4*time.Second) {
			return ctx.Err()
		}
		s.recordNoFailedLookups(start, fmt.Sprintf("DNS lookups at the other replicas while the %s %s is dead", target.what, target.replica.Name))
		if err := s.restart([]*Replica{target.replica}, replicasOnly); err != nil {
			return err
		}
		if !s.awaitRecovery(ctx) {
			return ctx.Err()
		}
	}
	return nil
}

// leader returns the index of a region's leader. It waits if an election is in progress.
func (s *Story) leader(ctx context.Context, replicas []*Replica) (i int, err error) {
	ctx, cancel := withTimeLimit(ctx, extraWait)
	defer cancel()
	err = s.await(ctx, "status to name a leader of "+replicas[0].Region, func() error {
		status, err := s.status(ctx, replicas[0])
		if err != nil {
			return err
		}
		leader, _, _ := strings.Cut(status.GetRaft().GetLeader(), ".") // a Raft ID is the replica's name, a dot and a suffix
		if i = slices.IndexFunc(replicas, func(r *Replica) bool { return r.Name == leader }); i < 0 {
			return fmt.Errorf("found %q", leader)
		}
		return nil
	})
	return i, err
}

func (s *Story) evacuate(ctx context.Context) error {
	socket := s.replicasIn("asia-east")[0].Socket
	out, err := s.Federator(ctx, "evacuate", victim, "--for", "10m", "--reason", "the story", "--socket", socket, "-o", "json")
	if err != nil {
		return err
	}
	evacuation := &pb.EvacuationInfo{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(out, evacuation); err != nil {
		return fmt.Errorf("federator evacuate -o json: %w", err)
	}
	start := evacuation.GetStarted().AsTime() // measure from when the agent got the request, which excludes the command's startup
	all := func(*Replica) bool { return true }
	if err := s.measureRemoval(ctx, "an evacuated region leaves every region's answers", start, evacuateWithin, all); err != nil {
		return err
	}
	s.recordNoFailedLookups(start, "DNS lookups during the evacuation")
	start = time.Now()
	if _, err := s.Federator(ctx, "evacuate", victim, "--stop", "--socket", socket); err != nil {
		return err
	}
	return s.measureReturn(ctx, "us-west is back in the answers after --stop", start, regionBackWithin, "catalog", s.outside(victim))
}

func (s *Story) status(ctx context.Context, r *Replica) (*pb.StatusResponse, error) {
	out, err := s.runUnrecorded(ctx, "status", "-o", "json", "--socket", r.Socket)
	if err != nil {
		return nil, err
	}
	status := &pb.StatusResponse{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(out, status); err != nil {
		return nil, fmt.Errorf("federator status -o json: %w", err)
	}
	return status, nil
}

func (s *Story) awaitVictimStale(ctx context.Context, r *Replica, start time.Time) (time.Duration, error) {
	return s.awaitVictimState(ctx, r, start, "stale", func(reach, freshness string) bool {
		return reach != "reachable" && (freshness == "stale" || freshness == "lost")
	})
}

func (s *Story) awaitVictimFresh(ctx context.Context, r *Replica, start time.Time) (time.Duration, error) {
	return s.awaitVictimState(ctx, r, start, "fresh", func(reach, freshness string) bool {
		return reach == "reachable" && freshness == "fresh"
	})
}

func (s *Story) awaitVictimState(ctx context.Context, r *Replica, start time.Time, state string,
	matches func(reach, freshness string) bool) (time.Duration, error) {
	ctx, cancel := withTimeLimit(ctx, 30*time.Second)
	defer cancel()
	err := s.await(ctx, fmt.Sprintf("%s to see %s %s", r.Name, victim, state), func() error {
		status, err := s.status(ctx, r)
		if err != nil {
			return err
		}
		for _, region := range status.GetRegions() {
			if region.GetName() != victim {
				continue
			}
			if matches(region.GetReach(), region.GetFreshness()) {
				return nil
			}
			return fmt.Errorf("found reach %q and freshness %q", region.GetReach(), region.GetFreshness())
		}
		return errors.New("status does not list the region")
	})
	return time.Since(start), err
}
