package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// largestRegion has three endpoints of [inventoryService], and other regions have two. An endpoint serves 100 requests a second.
// Without this region the capacity is 400, which is below the peak demand of 440. Without any other region it is 500.
const largestRegion = "eu-central"

const inventoryPolicy = `apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: stock, name: inventory}
spec:
  service: inventory
  capacity:
    requestsPerEndpoint: 100
    unreportedDemand:
      - {from: us-west, requestsPerSecond: %d}
      - {from: eu-central, requestsPerSecond: %d}
      - {from: asia-east, requestsPerSecond: %d}
`

func (l *Lab) usualDemandFile() string { return filepath.Join(l.dir, "capacity.yaml") }
func (l *Lab) peakDemandFile() string  { return filepath.Join(l.dir, "peak.yaml") }

// declareCapacity gives [inventoryService] its capacity, unless an earlier run has done that.
func (l *Lab) declareCapacity(ctx context.Context) error {
	if _, err := os.Stat(l.peakDemandFile()); err == nil { // this file is written last
		return nil
	}
	if err := os.WriteFile(l.usualDemandFile(), fmt.Appendf(nil, inventoryPolicy, 70, 60, 40), 0o600); err != nil { // 170 in total
		return err
	}
	if _, ok := l.retryInRegion(ctx, largestRegion, "apply", "-f", l.usualDemandFile()); !ok {
		return ctx.Err()
	}
	return os.WriteFile(l.peakDemandFile(), fmt.Appendf(nil, inventoryPolicy, 140, 200, 100), 0o600) // 440 in total
}

func (l *Lab) capacityGuide() string {
	return fmt.Sprintf(`%s has a capacity. Raise its demand, and find the region that you cannot lose:
  federator apply -f %s
  federator what-if
  federator apply -f %s

`, inventoryService, l.peakDemandFile(), l.usualDemandFile())
}

// refuseDrill shows that a drill does not start if the other regions lack the capacity.
func (s *Story) refuseDrill(ctx context.Context) error {
	socket := s.replicasIn("asia-east")[0].Socket
	if _, err := s.Federator(ctx, "apply", "-f", s.peakDemandFile(), "--socket", socket); err != nil {
		return err
	}
	m := measurement{what: "a drill that would overload " + inventoryService, note: "refused"}
	_, err := s.Federator(ctx, "drill", "start", "--evacuate", largestRegion, "--hold", "1s", "--socket", socket)
	var refused refusal
	switch {
	case err == nil:
		m.err = errors.New("it has started")
	case !errors.As(asRefusal(err), &refused):
		return err
	case !strings.Contains(string(refused), inventoryService):
		m.err = refused
	default: // print only the findings, without the preamble before them and the advice after them
		_, reason, _ := strings.Cut(string(refused), "unsafe: ")
		reason, _, _ = strings.Cut(reason, "; the output of")
		s.Say("   %s", reason)
	}
	s.record(m)
	_, err = s.Federator(ctx, "apply", "-f", s.usualDemandFile(), "--socket", socket)
	return err
}
