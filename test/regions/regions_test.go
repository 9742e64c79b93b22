//go:build e2e

package regions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/requests"
)

func TestMain(m *testing.M) { world.Main(m) }

// cities has the latitude and the longitude of each region.
var cities = map[string][2]float64{
	"virginia": {39.0, -77.5}, "oregon": {45.8, -119.7}, "montreal": {45.5, -73.6}, "sao-paulo": {-23.5, -46.6}, "london": {51.5, -0.1},
	"frankfurt": {50.1, 8.7}, "mumbai": {19.1, 72.9}, "singapore": {1.3, 103.8}, "tokyo": {35.7, 139.7}, "sydney": {-33.9, 151.2},
}

var (
	west = []string{"virginia", "oregon", "montreal", "sao-paulo", "london"}
	east = []string{"frankfurt", "mumbai", "singapore", "tokyo", "sydney"}
	all  = slices.Concat(west, east)

	// services has the regions that run each service.
	services = map[string][]string{
		"shop/checkout": all,
		"shop/search":   {"virginia", "sao-paulo", "frankfurt", "singapore", "tokyo"},
		"shop/ledger":   {"virginia", "oregon", "sao-paulo", "singapore", "sydney"},
	}
)

// tolerance is the difference of two round-trip times below which either order is right. federator treats 2 ms as
// noise, and the simulated network adds some delay.
const tolerance = 5 * time.Millisecond

// roundTrip is that of a fibre that is 30 % longer than the great circle, such as 77 ms from London to Virginia.
func roundTrip(a, b string) time.Duration {
	const radians, earthRadius, perKilometre = math.Pi / 180, 6371, 13 * time.Microsecond
	if a == b {
		return 0
	}
	from, to := cities[a], cities[b]
	cosine := math.Sin(from[0]*radians)*math.Sin(to[0]*radians) +
		math.Cos(from[0]*radians)*math.Cos(to[0]*radians)*math.Cos((from[1]-to[1])*radians)
	return time.Duration(earthRadius*math.Acos(cosine)) * perKilometre
}

type federation struct {
	*world.World
	// regionOf has the region of each endpoint's address.
	regionOf map[string]string
}

// TestTenRegions tests the failover order, and prints the times of three partitions.
//
// It runs ten regions of one replica each, with the round-trip times of ten cities on five continents. It compares every region's
// failover order with the true one. London starts with congested links, and must get the true order when they clear. Answers are
// clean when DNS gives the nearest reachable region for each of three services. The times are those of the slowest region.
func TestTenRegions(t *testing.T) {
	f := &federation{World: world.New(t, all...), regionOf: map[string]string{}}
	f.start()

	// London has published times that were too long, except to São Paulo. They must be corrected long before the
	// five minutes that an ordinary change waits.
	began := time.Now()
	f.setRoundTrips(0)
	f.everywhere(all, "the true order of regions", began, f.hasTrueOrder)
	f.recovered(began)

	for _, parts := range [][][]string{
		{without("virginia"), {"virginia"}},
		{without("frankfurt", "singapore"), {"frankfurt"}, {"singapore"}},
		{west, east},
	} {
		f.Logf("the network falls into %v", parts)
		began := f.between(parts, f.Net.CutRegions)
		for _, part := range parts {
			if len(part) > 1 { // a region that is alone cannot tell who has failed, and keeps its answers
				f.everywhere(part, "clean answers", began, func(region string) error { return f.answersNearest(region, part) })
			}
		}
		f.everywhere(parts[0], "a short report of check", began, func(region string) error { return f.reportsOnly(region, without(parts[0]...)) })
		f.recovered(f.between(parts, f.Net.MendRegions))
		f.everywhere(all, "the true order of regions", time.Now(), f.hasTrueOrder)
	}
}

func without(regions ...string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(r string) bool { return slices.Contains(regions, r) })
}

// start creates the federation while London's links are congested.
func (f *federation) start() {
	f.setRoundTrips(150 * time.Millisecond)
	for _, region := range all {
		file := "services:\n"
		for service, regions := range services {
			if slices.Contains(regions, region) {
				machine := f.NewMachine(region)
				f.regionOf[machine.Address()] = region
				file += strings.TrimPrefix(fleet.ServicesFile(service, f.EndpointAt(machine.Address(), machine.Listen)), "services:\n")
			}
		}
		// Ten agents share few cores, so the fleet's quick health checks would fail.
		f.Serve(region, strings.ReplaceAll(file, "interval: 200ms, timeout: 500ms", "interval: 2s, timeout: 1s"))
	}
	f.Grow(1, all...)
	f.Admin("virginia", "apply", "-f", f.File("policy.yaml", requests.PolicyDocument("default", "{ramp: 0s}")))
	f.Await("London to prefer São Paulo", func() error {
		order, err := f.order("london")
		if err == nil && order[1] != "sao-paulo" {
			err = fmt.Errorf("found %v", order)
		}
		return err
	})
	f.Await("London to publish its times", func() error {
		if audit := f.Admin("london", "audit"); !strings.Contains(audit, "distances/london") {
			return errors.New("the audit trail does not show them")
		}
		return nil
	})
}

// setRoundTrips sets all links, and adds a delay to those of London, except to São Paulo.
func (f *federation) setRoundTrips(congestion time.Duration) {
	for i, a := range all {
		for _, b := range all[:i] {
			rtt := roundTrip(a, b)
			if pair := []string{a, b}; slices.Contains(pair, "london") && !slices.Contains(pair, "sao-paulo") {
				rtt += congestion
			}
			f.Must(f.Net.SetBoth(a, b, wan.RTT(rtt)))
		}
	}
}

// between changes all links between the parts, and returns when it began.
func (f *federation) between(parts [][]string, change func(a, b string) error) time.Time {
	began := time.Now()
	for i, part := range parts {
		for _, a := range part {
			for _, b := range slices.Concat(parts[:i]...) {
				f.Must(change(a, b))
			}
		}
	}
	return began
}

// everywhere waits until a condition holds in each of the regions, and logs how long that took.
func (f *federation) everywhere(regions []string, what string, began time.Time, holds func(region string) error) {
	f.Helper()
	took, errs := make([]time.Duration, len(regions)), make([]error, len(regions))
	var waits sync.WaitGroup
	for i, region := range regions {
		waits.Go(func() {
			if err := await.Poll(f.Context(), f.Patience, func() error { return holds(region) }); err != nil {
				errs[i] = fmt.Errorf("waiting for %s in %s: %w", what, region, err)
			}
			took[i] = time.Since(began).Round(100 * time.Millisecond)
		})
	}
	waits.Wait()
	f.Must(errors.Join(errs...))
	slices.Sort(took)
	f.Logf("%s in %d regions: median %s, worst %s", what, len(regions), took[len(took)/2], took[len(took)-1])
}

// recovered waits until every region uses all others again.
func (f *federation) recovered(began time.Time) {
	f.everywhere(all, "the nearest answers", began, func(region string) error { return f.answersNearest(region, all) })
	f.everywhere(all, "a quiet check", began, func(region string) error { return f.reportsOnly(region, nil) })
}

// order returns all regions in the order in which a region's clients fail over to them.
func (f *federation) order(region string) (order []string, err error) {
	err = f.Replicas(region)[0].Call(func(ctx context.Context, agent pb.OperatorClient) error {
		answer, err := agent.Resolve(ctx, &pb.ResolveRequest{Service: "shop/checkout"})
		for _, priority := range answer.GetPriorities() {
			for _, l := range priority.GetLocalities() {
				order = append(order, l.GetRegion())
			}
		}
		return err
	})
	if err == nil && len(order) != len(all) {
		err = fmt.Errorf("expected %d regions, found %v", len(all), order)
	}
	return order, err
}

func (f *federation) hasTrueOrder(region string) error {
	order, err := f.order(region)
	for i, earlier := range order {
		for _, later := range order[i:] {
			if a, b := roundTrip(region, earlier), roundTrip(region, later); a > b+tolerance {
				return fmt.Errorf("%s (%s) comes before %s (%s)", earlier, a, later, b)
			}
		}
	}
	return err
}

// answersNearest checks that DNS in a region answers each service with the nearest of the reachable regions that run it.
func (f *federation) answersNearest(region string, reachable []string) error {
	for service, regions := range services {
		usable := slices.DeleteFunc(slices.Clone(regions), func(r string) bool { return !slices.Contains(reachable, r) })
		nearest := slices.MinFunc(usable, func(a, b string) int { return cmp.Compare(roundTrip(region, a), roundTrip(region, b)) })
		addresses, err := f.Replicas(region)[0].Lookup(fleet.ServiceName(service))
		if err != nil || len(addresses) != 1 {
			return errors.Join(err, fmt.Errorf("%s: expected one address, found %v", service, addresses))
		}
		if got := f.regionOf[addresses[0]]; !slices.Contains(usable, got) || roundTrip(region, got) > roundTrip(region, nearest)+tolerance {
			return fmt.Errorf("%s: expected an endpoint in %s, found one in %s", service, nearest, got)
		}
	}
	return nil
}

// reportsOnly checks that check names the lost regions in at most two problems, and has nothing else to say.
func (f *federation) reportsOnly(region string, lost []string) error {
	return f.Replicas(region)[0].Call(func(ctx context.Context, agent pb.OperatorClient) error {
		answer, err := agent.Check(ctx, &pb.CheckRequest{})
		if err != nil {
			return err
		}
		var subjects []string
		for _, p := range answer.GetProblems() {
			switch p.GetCode() {
			case "few-replicas":
			case "region-out":
				subjects = append(subjects, p.GetSubject())
			default:
				return fmt.Errorf("found %s of %s: %s", p.GetCode(), p.GetSubject(), p.GetFound())
			}
		}
		unnamed := slices.ContainsFunc(lost, func(r string) bool { return !strings.Contains(strings.Join(subjects, " "), r) })
		if unnamed || len(subjects) > min(len(lost), 2) {
			return fmt.Errorf("expected problems of %v, found those of %v", lost, subjects)
		}
		return nil
	})
}
