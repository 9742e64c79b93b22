package xdsserver

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/federator/federator/signals"
	"github.com/federator/federator/test/support/await"
)

// Signals adds up the golden signals that a server has received.
type Signals struct {
	mu                     sync.Mutex
	sums                   map[signals.Key]*signals.Counts
	ignored                int
	dropped, droppedRoutes uint64
}

// ByRoute ends the name of a service in [Signals.Lines] and [Signals.Await].
const ByRoute = " by route"

// Receive adds a report.
func (s *Signals) Receive(r signals.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sums == nil {
		s.sums = map[signals.Key]*signals.Counts{}
	}
	s.ignored += r.Ignored
	s.dropped += r.Dropped
	s.droppedRoutes += r.DroppedRoutes
	for _, row := range slices.Concat(r.Rows, r.Routes) {
		if s.sums[row.Key] == nil {
			s.sums[row.Key] = &signals.Counts{}
		}
		s.sums[row.Key].Add(row.Counts)
	}
}

// Ignored returns the number of ignored entries.
func (s *Signals) Ignored() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ignored
}

// Dropped returns the sums of those fields of the reports.
func (s *Signals) Dropped() (ofServices, ofRoutes uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dropped, s.droppedRoutes
}

// Lines describes the sums of a service NAMESPACE/NAME in order, with one line for each key. For example:
//
//	shop/frontend in west: federated shop/web-v2 in east-1 encrypted: 2xx=3 5xx=1 errors=1
//
// With [ByRoute] after the name, it describes the figures of the service's rules, each of which begins with its rule.
func (s *Signals) Lines(service string) (lines []string) {
	service, byRoute := strings.CutSuffix(service, ByRoute)
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, c := range s.sums {
		if k.Service.String() != service || byRoute != (k.Route != "") {
			continue
		}
		_, caller, _ := strings.Cut(strings.Replace(k.Caller, "/sa/", "/", 1), "/ns/")
		words := []string{caller, "in", k.ClientRegion + ":", string(k.Kind), k.Version.String()}
		if byRoute {
			words[0] = k.Route + " from " + caller
		}
		if k.Cluster != "" {
			words = append(words, "in", k.Cluster)
		}
		line := strings.TrimSpace(strings.Join(append(words, string(k.Encryption)), " "))
		if k.Cause != "" {
			line += " [" + strings.TrimSpace(string(k.Cause)+" "+k.Rule) + "]"
		}
		line += ":"
		names := strings.Fields("2xx 3xx 4xx 5xx none grpc errors connections failures sent received")
		for i, n := range []uint64{
			c.Status2xx, c.Status3xx, c.Status4xx, c.Status5xx, c.NoResponse, c.GRPCErrors, c.Errors,
			c.Connections, c.Failures, c.BytesSent, c.BytesReceived,
		} {
			if n > 0 {
				line += fmt.Sprintf(" %s=%d", names[i], n)
			}
		}
		if c.OpenSeconds > 0 {
			line += " open"
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return lines
}

// Await waits until a service has exactly some [Signals.Lines]. A line that ends in * stands for all that begin like it.
func (s *Signals) Await(t testing.TB, service string, want ...string) {
	t.Helper()
	slices.Sort(want)
	matches := func(line, pattern string) bool {
		prefix, isPrefix := strings.CutSuffix(pattern, "*")
		return line == pattern || isPrefix && strings.HasPrefix(line, prefix)
	}
	await.Until(t, Patience, "the golden signals of "+service, func() error {
		if found := s.Lines(service); !slices.EqualFunc(found, want, matches) {
			return fmt.Errorf("expected\n%s\nfound, with %d ignored entries,\n%s",
				strings.Join(want, "\n"), s.Ignored(), strings.Join(found, "\n"))
		}
		return nil
	})
}
