//go:build e2e && !race

package ui

import (
	"fmt"
	"maps"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
)

// Two regions have one endpoint of shop/checkout each. The command line and the page get their verdicts by different code, so
// each step asks both, and also reads the page's headline.
func TestWhatIfGivesTheSameVerdictsOnThePageAndTheCommandLine(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	endpoints := f.Endpoints(2)
	f.Serve("west", fleet.ServicesFile("shop/checkout", endpoints[0]))
	f.Serve("east", fleet.ServicesFile("shop/checkout", endpoints[1]))
	f.Grow(1, "west", "east")
	agent := f.Replicas("west")[0]
	url, _ := serve(f, "ui", "--socket", agent.Sock)
	b := newTab(t)
	b.open(url)

	const policy = "apiVersion: federator.dev/v1alpha1\nkind: ResolutionPolicy\nmetadata: {name: checkout, namespace: shop}\n"
	const demand = "unreportedDemand: [{from: west, requestsPerSecond: 40}, {from: east, requestsPerSecond: 40}]"
	for _, step := range []struct {
		capacity       string
		verdict        string
		strictExitCode int
		badge          string
		tone, headline string
	}{
		{"requestsPerEndpoint: 100, " + demand, "ok", 0, "Passed", "good", "Yes: you can lose any one region"},
		{"requestsPerEndpoint: 50, " + demand, "overloaded", 3, "Failed: overloaded", "bad", "No: you cannot lose east or west"},
		{"requestsPerEndpoint: 100", "unknown", 3, "Unproven", "unknown", "Unproven: no single loss is known to do harm"},
	} {
		f.Pipe(policy+"spec: {capacity: {"+step.capacity+"}}", "apply", "-f", "-", "--socket", agent.Sock).OK(t)
		want := map[string]string{"west": step.verdict, "east": step.verdict}
		await.Until(f, patience, "the verdict "+step.verdict+" of the command line", func() error {
			return expectVerdicts(agent, want, step.strictExitCode)
		})

		b.visit("/what-if")
		for region := range want {
			b.until(`[...document.querySelectorAll('.loss')].find(card => card.innerText.includes(%q))
				?.querySelector('.badge').innerText === %q`, "If "+region+" is lost", step.badge)
		}
		b.until("document.querySelector(%q)?.innerText.includes(%q)", "#verdict ."+step.tone, step.headline)
		if step.verdict != "ok" {
			b.lacks("#verdict .good, .loss .badge.good")
		}
	}
}

// expectVerdicts runs "what-if", and compares its verdict for each region and its exit code.
func expectVerdicts(r *fleet.Replica, want map[string]string, exitCode int) error {
	result := r.CLI("what-if", "-o", "json")
	var analysis whatifpb.Analysis
	if err := protojson.Unmarshal([]byte(result.Out), &analysis); err != nil {
		return fmt.Errorf("%w: %s", err, result.Err)
	}
	got := map[string]string{}
	for _, loss := range analysis.GetLosses() {
		got[loss.GetRegion()] = loss.GetVerdict()
	}
	if !maps.Equal(got, want) || result.Code != exitCode {
		return fmt.Errorf("expected %v and the exit code %d, found %d and:\n%s", want, exitCode, result.Code, result.Out)
	}
	return nil
}
