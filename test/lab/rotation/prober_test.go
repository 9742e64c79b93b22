//go:build e2e

package rotation

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
)

// prober repeats its probes until the first round in which one fails.
type prober struct {
	rounds atomic.Int64
	stop   func()

	mu     sync.Mutex
	failed error
	// first is what each party showed at first: its key, its CA's and its root's. Each kind of client has its own
	// entries, because leaves are renewed by the clock, which can happen between the first handshakes of two kinds.
	first    map[string][3]string
	pairings map[string]int
	serials  map[string][]string // by party
}

var levels = [3]string{"leaf", "CA", "root"}

func (p *prober) start(t testing.TB, probes ...func(context.Context) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.first, p.pairings, p.serials = map[string][3]string{}, map[string]int{}, map[string][]string{}
	going, end := context.WithCancel(context.Background())
	var running sync.WaitGroup
	p.stop = func() { end(); running.Wait() }
	t.Cleanup(p.stop)
	running.Go(func() {
		for p.failure() == nil && wait.For(going, 1500*time.Millisecond) {
			err := round(probes)
			if err != nil { // it may have begun in the middle, and Envoy gives no reason
				err = errors.Join(err, round(probes))
			}
			p.mu.Lock()
			p.failed = err
			p.mu.Unlock()
			p.rounds.Add(1)
		}
	})
}

func round(probes []func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, probe := range probes {
		err = errors.Join(err, probe(ctx))
	}
	return err
}

func (p *prober) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed
}

// saw notes a handshake of a kind of client, with leaf and CA of both sides.
func (p *prober) saw(kind string, client, server []*x509.Certificate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ofClient, ofServer := p.ages(kind, client), p.ages(kind, server)
	for i, level := range levels {
		p.pairings[fmt.Sprintf("%s, %s: %s to %s", kind, level, ofClient[i], ofServer[i])]++
	}
}

func (p *prober) ages(kind string, chain []*x509.Certificate) (ages [3]string) {
	party, ca := chain[0].URIs[0].Path, chain[slices.IndexFunc(chain, func(c *x509.Certificate) bool { return c.IsCA })]
	keys := [3]string{string(chain[0].RawSubjectPublicKeyInfo), string(ca.SubjectKeyId), string(ca.AuthorityKeyId)}
	first, seen := p.first[kind+party]
	if !seen {
		first, p.first[kind+party] = keys, keys
	}
	if serial := identity.Serial(chain[0]); !slices.Contains(p.serials[party], serial) {
		p.serials[party] = append(p.serials[party], serial)
	}
	for i := range keys {
		ages[i] = "new"
		if keys[i] == first[i] {
			ages[i] = "old"
		}
	}
	return ages
}

// judge fails a story in which old and new did not meet in all four ways.
func (s *story) judge(t *testing.T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, kind := range append(slices.Sorted(maps.Keys(s.workloads.clients)), "replica") {
		for _, level := range levels {
			var counts []int
			for _, pairing := range []string{"old to old", "old to new", "new to old", "new to new"} {
				counts = append(counts, s.pairings[kind+", "+level+": "+pairing])
			}
			t.Logf("%s, %s: old to old, old to new, new to old, new to new: %v", kind, level, counts)
			if slices.Contains(counts, 0) {
				t.Error("expected each of them")
			}
		}
	}
	for _, party := range slices.Sorted(maps.Keys(s.serials)) {
		t.Logf("serials of %s: %.12s", party, s.serials[party])
	}
}
