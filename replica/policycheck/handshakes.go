package policycheck

import (
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/internal/wait"
)

var codeMTLSNotEnforced = problem.Policies.Declare("mtls-not-enforced", problem.Error|problem.Warning, "mTLS is not enforced",
	problem.Has(problem.HurtsAsWarning))

// The limits of the TLS handshakes that one check tries.
const (
	maxHandshakes        = 1024
	maxHandshakesPerPort = 16
	handshakeWorkers     = 64
	allHandshakesTimeout = 3 * time.Second
)

// ClusterPort is a port that requires mTLS, in one cluster.
type ClusterPort struct {
	Set  catalog.SetKey
	Port uint16
}

// Handshake is one endpoint of such a port, and how it answered a TLS handshake.
type Handshake struct {
	ClusterPort
	Address netip.AddrPort
	Answer  Answer
	// Certificate is zero unless something is wrong with that of the server.
	Certificate Verdict

	identities []string
	// overdueAt is when its certificate should have been renewed.
	overdueAt time.Time
}

func (h *Handshake) failed() bool {
	return h.Answer != Inconclusive && h.Answer != AsksForCertificate || h.Certificate != Verdict{}
}

// sampleMTLSEndpoints picks healthy endpoints of the own region at random: one of every port that
// requires mTLS, then a second one of each, and so on up to the limits.
// An endpoint that has failed before comes first, so that its problem stays until it is fixed.
func sampleMTLSEndpoints(facts *feature.Facts, isDue func(ClusterPort) bool, failed map[netip.Addr]bool) []Handshake {
	var rounds [maxHandshakesPerPort][]Handshake
	for _, s := range facts.Services {
		policy := facts.Conditions.MTLS[s.Name.String()]
		for _, b := range s.Backends {
			if policy == nil || b.Region != facts.Region {
				continue
			}
			for _, p := range b.Set.Ports {
				port := ClusterPort{b.Set.SetKey, p.Number}
				if !policy.Covers(p) || !isDue(port) {
					continue
				}
				identities := b.Set.SPIFFEIDs(facts.TrustDomain)
				for i, e := range sampleHealthy(&b, failed) {
					address := netip.AddrPortFrom(e.Address, e.PortNumber(p))
					rounds[i] = append(rounds[i], Handshake{ClusterPort: port, Address: address, identities: identities})
				}
			}
		}
	}
	for _, round := range rounds {
		rand.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
	}
	all := slices.Concat(rounds[:]...)
	return all[:min(len(all), maxHandshakes)]
}

func sampleHealthy(b *catalog.Backend, failed map[netip.Addr]bool) []*catalog.Endpoint {
	var first, others []*catalog.Endpoint
	for _, i := range rand.Perm(len(b.Health)) {
		switch e := &b.Set.Endpoints[i]; {
		case !b.Health[i].Available() && b.Health[i] != catalog.Unknown:
		case failed[e.Address]:
			first = append(first, e)
		default:
			others = append(others, e)
		}
	}
	picked := append(first, others...)
	return picked[:min(len(picked), maxHandshakesPerPort)]
}

// Prober tries the handshakes of one replica, and remembers their results. The zero value is ready, and safe for concurrent use.
type Prober struct {
	mu     sync.Mutex
	passed map[ClusterPort]pass
	failed map[netip.Addr]bool
}

// pass is when the sample of a port showed nothing wrong, and when the first of its certificates should have been renewed.
type pass struct{ at, overdueAt time.Time }

// Probe tries a TLS handshake with a sample of the endpoints that require mTLS. It leaves out the ports that have passed
// within the interval. It does nothing if dial is nil, and checks only the expiry of certificates if verifier is.
func (p *Prober) Probe(ctx context.Context, facts *feature.Facts, dial Dialer, verifier Verifier, interval time.Duration) []Handshake {
	if dial == nil {
		return nil
	}
	p.mu.Lock()
	maps.DeleteFunc(p.passed, func(_ ClusterPort, last pass) bool {
		return facts.Now.Sub(last.at).Abs() >= interval || !last.overdueAt.IsZero() && facts.Now.After(last.overdueAt)
	})
	sample := sampleMTLSEndpoints(facts, func(port ClusterPort) bool { return p.passed[port].at.IsZero() }, p.failed)
	p.mu.Unlock()

	limited, cancel := context.WithTimeout(ctx, allHandshakesTimeout)
	defer cancel()
	slots := make(chan struct{}, handshakeWorkers)
	var running sync.WaitGroup
	tried := 0
	for ; tried < len(sample) && limited.Err() == nil; tried++ {
		h := &sample[tried]
		slots <- struct{}{}
		running.Go(func() {
			var chain []*x509.Certificate
			if h.Answer, chain = tryHandshake(limited, dial, h.Address); len(chain) > 0 {
				h.Certificate = judgeCertificate(chain, h.identities, verifier, facts.Now)
				h.overdueAt = feature.RenewalOverdueAt(chain[0])
			}
			<-slots
		})
	}
	running.Wait()
	if ctx.Err() == nil {
		p.remember(sample[:tried], facts.Now)
	}
	return sample
}

func (p *Prober) remember(tried []Handshake, now time.Time) {
	passed := map[ClusterPort]pass{}
	failed := map[netip.Addr]bool{}
	for _, h := range tried {
		passed[h.ClusterPort] = pass{now, wait.Earliest(passed[h.ClusterPort].overdueAt, h.overdueAt)}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.Copy(passed, p.passed)
	for _, h := range tried {
		if h.failed() {
			failed[h.Address.Addr()] = true
			delete(passed, h.ClusterPort)
		}
	}
	p.passed = passed
	p.failed = failed
}

// checkHandshakes reports the ports that require mTLS and have an endpoint that does not enforce it.
func (ports *Ports) checkHandshakes() (out []feature.Problem) {
	type finding struct {
		ClusterPort
		Answer Answer
	}
	addresses := map[finding][]string{}
	for _, e := range ports.Handshakes {
		if e.Answer != Inconclusive && e.Answer != AsksForCertificate {
			f := finding{e.ClusterPort, e.Answer}
			addresses[f] = append(addresses[f], e.Address.String())
		}
	}
	for f, at := range addresses {
		slices.Sort(at)
		p := feature.Problem{Code: codeMTLSNotEnforced,
			Subject:  fmt.Sprintf("port %d of service %s in cluster %s", f.Port, f.Set.Service, f.Set.Cluster),
			Expected: "a TLS handshake that asks for a client certificate, since the service requires mTLS",
			Action: "make the endpoint's port that of a gRPC server with xDS credentials, or of an Envoy with --serve: " +
				"correct the port in the services file, or the targetPort of the Kubernetes Service. " +
				"If the port is meant to stay in plaintext, require mTLS for the other ports only, with --port",
			Affects: feature.OfService(f.Set.Service)}
		switch f.Answer {
		case Plaintext:
			p.Found = "plaintext at " + brief.List(at, 3) + ": any client can call it, and xDS clients fail"
		case NoClientCertificate:
			p.Found = "TLS without a request for a client certificate at " + brief.List(at, 3) + ": any client can call it"
		default:
			p.Severity = feature.Warning
			p.Found = "no answer to a TLS handshake at " + brief.List(at, 3) + ", which accepts connections: " +
				"it probably speaks plaintext, or the program behind its Envoy is down, and xDS clients fail"
			p.Action = "check that the program runs. If it does, " + p.Action
		}
		out = append(out, p)
	}
	return out
}
