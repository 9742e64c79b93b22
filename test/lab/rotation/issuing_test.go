//go:build e2e

package rotation

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// BenchmarkIssuing has a real agent sign SVIDs over gRPC with mTLS, for a sibling that has attested
// the pods, so that no API server is measured. In turns with that it parses, verifies and signs the
// same request with crypto/x509 alone, as many at a time.
func BenchmarkIssuing(b *testing.B) {
	binary, err := fleet.Binary(root, b.TempDir())
	must.OK(b, err)
	f := fleet.New(b, binary)
	voter := f.Init("west")
	signer := siblingOf(f, voter)
	key, err := identity.NewKey()
	must.OK(b, err)
	id := identity.WorkloadID(fleet.TrustDomain, "shop", "checkout")
	csr, err := identity.NewRequest(key, id, nil, nil)
	must.OK(b, err)
	request := &pb.SignWorkloadRequest{Csr: csr, Namespace: id.Namespace, ServiceAccount: id.Name, Pod: "checkout-0"}
	answer, err := signer.SignWorkload(b.Context(), request)
	must.OK(b, err)
	chain, err := identity.ParseCertificates(answer.GetSvidChain())
	must.OK(b, err)
	template, ca := chain[0], chain[1]
	template.SerialNumber, template.RawSubject, ca.PublicKey = nil, nil, key.Public()

	var agent, bare turns
	for b.Loop() {
		agent.take(b, voter.PID(), func() error { _, err := signer.SignWorkload(b.Context(), request); return err })
		bare.take(b, os.Getpid(), func() error {
			parsed, err := x509.ParseCertificateRequest(csr)
			if err != nil {
				return err
			}
			_, err = x509.CreateCertificate(rand.Reader, template, ca, parsed.PublicKey, key)
			return errors.Join(err, parsed.CheckSignature())
		})
	}
	slices.Sort(agent.latencies)
	n := float64(len(agent.latencies))
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(n/agent.wall.Seconds(), "SVIDs/s")
	b.ReportMetric(agent.latencies[int(n*0.99)].Seconds()*1e3, "p99-ms")
	b.ReportMetric(agent.cpu.Seconds()*1e6/n, "agent-µs/SVID")
	b.ReportMetric(bare.cpu.Seconds()*1e6/n, "bare-µs/SVID")
	b.ReportMetric(float64(agent.cpu)/float64(bare.cpu), "times-bare")
}

func siblingOf(f *fleet.Fleet, voter *fleet.Replica) pb.SiblingsClient {
	sibling := f.Place("west", "standby")
	sibling.Cluster = "west-2"
	must.OK(f, sibling.JoinBy(voter.Token()))
	source, err := identity.OpenSource(filepath.Join(sibling.Dir, "identity"))
	must.OK(f, err)
	verifier, err := identity.LoadVerifier(fleet.TrustDomain, filepath.Join(sibling.Dir, "identity", "trust.list"))
	must.OK(f, err)
	config := identity.TLS{Source: source, Verifier: verifier, Now: time.Now}.Client(port.GRPC, identity.AllowReplica(fleet.TrustDomain))
	conn, err := rpc.Client(func(ctx context.Context) (net.Conn, error) { return port.DialTLS(ctx, voter.Peer, config, patience) }, patient)
	must.OK(f, err)
	f.Cleanup(func() { _ = conn.Close() })
	return pb.NewSiblingsClient(conn)
}

// turns adds up what one side has taken.
type turns struct {
	wall, cpu time.Duration
	latencies []time.Duration
}

func (t *turns) take(b *testing.B, pid int, issue func() error) {
	const callers, each = 16, 200
	latencies := make([]time.Duration, callers*each)
	began, before := time.Now(), cpuOf(b, pid)
	var calling sync.WaitGroup
	for own := range slices.Chunk(latencies, each) {
		calling.Go(func() {
			for i := range own {
				asked := time.Now()
				if err := issue(); err != nil {
					b.Error(err)
					return
				}
				own[i] = time.Since(asked)
			}
		})
	}
	calling.Wait()
	t.wall, t.cpu, t.latencies = t.wall+time.Since(began), t.cpu+cpuOf(b, pid)-before, append(t.latencies, latencies...)
}

// cpuOf is how long the threads of a process have run.
func cpuOf(b *testing.B, pid int) (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if len(threads) == 0 {
		b.Skip("this system does not tell how long a process has run")
	}
	for _, thread := range threads {
		var ran time.Duration
		text, _ := os.ReadFile(thread) // it may have ended
		_, _ = fmt.Sscan(string(text), &ran)
		sum += ran
	}
	return sum
}
