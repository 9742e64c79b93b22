package policycheck

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/feature"
)

// Problem mtls-not-enforced (error, warning): A port that requires mTLS answers in plaintext or asks for no client certificate (error),
// or does not answer a TLS handshake (warning). Each `check` tries handshakes for up to 3 seconds with a random sample of the region's
// healthy endpoints: up to 16 for each port and cluster, and 1,024 in total.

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
}

// sampleMTLSEndpoints picks healthy endpoints of the own region at random: one of every port that
// requires mTLS, then a second one of each, and so on up to the limits.
func sampleMTLSEndpoints(facts *feature.Facts) []Handshake {
	var rounds [maxHandshakesPerPort][]Handshake
	for _, s := range facts.Services {
		policy := facts.Conditions.MTLS[s.Name.String()]
		for _, b := range s.Backends {
			if policy == nil || b.Region != facts.Region {
				continue
			}
			picked := sampleHealthy(&b, maxHandshakesPerPort)
			for _, p := range b.Set.Ports {
				for i := 0; policy.Covers(p) && i < len(picked); i++ {
					address := netip.AddrPortFrom(picked[i].Address, picked[i].PortNumber(p))
					rounds[i] = append(rounds[i], Handshake{ClusterPort: ClusterPort{b.Set.SetKey, p.Number}, Address: address})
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

func sampleHealthy(b *catalog.Backend, n int) (picked []*catalog.Endpoint) {
	for _, i := range rand.Perm(len(b.Health)) {
		if len(picked) < n && (feature.IsAvailable(b.Health[i]) || b.Health[i] == catalog.Unknown) {
			picked = append(picked, &b.Set.Endpoints[i])
		}
	}
	return picked
}

// Probe tries a TLS handshake with a sample of the endpoints that require mTLS, and
// keeps the results. It does nothing if dial is nil.
func (ports *Ports) Probe(ctx context.Context, facts *feature.Facts, dial Dialer) {
	if dial == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, allHandshakesTimeout)
	defer cancel()
	sample := sampleMTLSEndpoints(facts)
	slots := make(chan struct{}, handshakeWorkers)
	var running sync.WaitGroup
	for i := 0; i < len(sample) && ctx.Err() == nil; i++ {
		slots <- struct{}{}
		running.Go(func() {
			sample[i].Answer = tryHandshake(ctx, dial, sample[i].Address)
			<-slots
		})
	}
	running.Wait()
	ports.Handshakes = sample
}

// HandshakesPassed reports whether [Ports.Probe] tried endpoints, and found nothing wrong.
func (ports *Ports) HandshakesPassed() bool {
	return len(ports.Handshakes) > 0 && len(ports.checkHandshakes()) == 0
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
		p := feature.Problem{Severity: feature.Error, Code: "mtls-not-enforced",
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
	slices.SortFunc(out, func(a, b feature.Problem) int { return strings.Compare(a.Subject+a.Found, b.Subject+b.Found) })
	return out
}
