package diagnose

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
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

// mtlsPort is a port that requires mTLS, in one cluster.
type mtlsPort struct {
	set  catalog.SetKey
	port uint16
}

// mtlsEndpoint is one endpoint of such a port, and how it answered a TLS handshake.
type mtlsEndpoint struct {
	mtlsPort
	address netip.AddrPort
	answer  handshakeAnswer
}

// sampleMTLSEndpoints picks healthy endpoints of the own region at random: one of every port that
// requires mTLS, then a second one of each, and so on up to the limits.
func (v *View) sampleMTLSEndpoints() []mtlsEndpoint {
	var rounds [maxHandshakesPerPort][]mtlsEndpoint
	for _, s := range v.Services {
		policy := v.Conditions.MTLS[s.Name.String()]
		for _, b := range s.Backends {
			if policy == nil || b.Region != v.Self.Region {
				continue
			}
			picked := sampleHealthy(&b, maxHandshakesPerPort)
			for _, p := range b.Set.Ports {
				for i := 0; policy.Covers(p) && i < len(picked); i++ {
					address := netip.AddrPortFrom(picked[i].Address, picked[i].PortNumber(p))
					rounds[i] = append(rounds[i], mtlsEndpoint{mtlsPort: mtlsPort{b.Set.SetKey, p.Number}, address: address})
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
		if len(picked) < n && (IsAvailable(b.Health[i]) || b.Health[i] == catalog.Unknown) {
			picked = append(picked, &b.Set.Endpoints[i])
		}
	}
	return picked
}

// ProbeMTLSEndpoints tries a TLS handshake with a sample of the endpoints that require mTLS, and
// adds the results to the view. It does nothing if dial is nil.
func (v *View) ProbeMTLSEndpoints(ctx context.Context, dial func(ctx context.Context, network, address string) (net.Conn, error)) {
	if dial == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, allHandshakesTimeout)
	defer cancel()
	sample := v.sampleMTLSEndpoints()
	slots := make(chan struct{}, handshakeWorkers)
	var running sync.WaitGroup
	for i := 0; i < len(sample) && ctx.Err() == nil; i++ {
		slots <- struct{}{}
		running.Go(func() {
			sample[i].answer = tryHandshake(ctx, dial, sample[i].address)
			<-slots
		})
	}
	running.Wait()
	v.mtlsEndpoints = sample
}

// HandshakesPassed reports whether [View.ProbeMTLSEndpoints] tried endpoints, and found nothing wrong.
func (v *View) HandshakesPassed() bool {
	return len(v.mtlsEndpoints) > 0 && len(v.checkMTLSPorts()) == 0
}

// checkMTLSPorts reports the ports that require mTLS and have an endpoint that does not enforce it.
func (v *View) checkMTLSPorts() (out []problem) {
	type finding struct {
		mtlsPort
		answer handshakeAnswer
	}
	addresses := map[finding][]string{}
	for _, e := range v.mtlsEndpoints {
		if e.answer != inconclusive && e.answer != asksForCertificate {
			f := finding{e.mtlsPort, e.answer}
			addresses[f] = append(addresses[f], e.address.String())
		}
	}
	for f, at := range addresses {
		slices.Sort(at)
		p := problem{severity: severe, code: "mtls-not-enforced", subject: fmt.Sprintf("port %d of service %s in cluster %s", f.port, f.set.Service, f.set.Cluster),
			affects:  feature.OfService(f.set.Service),
			expected: "a TLS handshake that asks for a client certificate, since the service requires mTLS",
			action: "make the endpoint's port that of a gRPC server with xDS credentials, or of an Envoy with --serve: correct the port in the services file, or the targetPort of the Kubernetes Service. " +
				"If the port is meant to stay in plaintext, require mTLS for the other ports only, with --port"}
		switch f.answer {
		case plaintext:
			p.found = "plaintext at " + brief.List(at, 3) + ": any client can call it, and xDS clients fail"
		case noClientCertificate:
			p.found = "TLS without a request for a client certificate at " + brief.List(at, 3) + ": any client can call it"
		default:
			p.severity, p.found = warning, "no answer to a TLS handshake at "+brief.List(at, 3)+", which accepts connections: it probably speaks plaintext, or the program behind its Envoy is down, and xDS clients fail"
			p.action = "check that the program runs. If it does, " + p.action
		}
		out = append(out, p)
	}
	slices.SortFunc(out, func(a, b problem) int { return strings.Compare(a.subject+a.found, b.subject+b.found) })
	return out
}
