package replica

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// initWithDNS creates a federation whose only replica has a DNS address.
func initWithDNS(t *testbed) Place {
	t.Helper()
	p := newPlace(t, "west", "a")
	p.DNSAddress = freeAddress(t)
	must.Get(Init(InitOptions{Place: p, TrustDomain: "test.example"}))
	return p
}

func isDNSPortClosed(address string) bool {
	_, err := mdns.Exchange(new(mdns.Msg).SetQuestion("checkout.shop.svc.clusterset.local.", mdns.TypeA), address)
	return errors.Is(err, syscall.ECONNREFUSED)
}

// The API server is down. A replica on a machine serves its services file. One in a pod leaves the queries to the other pods.
func TestOnlyAReplicaInAPodWaitsForItsAPIServer(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		cfg := Config{Services: writeServices(t, "10.0.0.1"), Kubernetes: Kubernetes{Enabled: true, Kubeconfig: kubeconfigOf(t, freeAddress(t))}}
		onMachine, inPod := initWithDNS(t), initWithDNS(t)
		startWith(t, onMachine, cfg)
		a := startWith(t, inPod, cfg, func(l *launch) { l.pod = &Pod{} })
		await.True(t, waitTimeout, "the replica on a machine answers", func() bool { return dnsAnswersWith(t, onMachine.DNSAddress, "10.0.0.1") })
		await.True(t, waitTimeout, "the one in a pod has found the outage, and its waits for other data are over", func() bool {
			return a.kube.IsUnreachable() && a.ready.Loaded() && time.Since(a.started) > 2*startupWait
		})
		if waiting := strings.Join(a.ready.WaitingFor(), "; "); !strings.Contains(waiting, "the Kubernetes API server") {
			t.Errorf("the replica in a pod waits for %q, want the API server", waiting)
		}
		if !isDNSPortClosed(inPod.DNSAddress) {
			t.Error("the replica in a pod has opened its DNS port")
		}
	})
}

func TestHaltedReplicaClosesItsDNSPort(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		p, services := initWithDNS(t), writeServices(t, "10.0.0.1")
		a := start(t, p, services)
		await.True(t, waitTimeout, "DNS answers", func() bool { return dnsAnswersWith(t, p.DNSAddress, "10.0.0.1") })
		must.OK(t, a.stop())
		appendNewerCommand(t, a.dir.Path("raft", "raft.db"))
		a = start(t, p, services)
		await.True(t, waitTimeout, "the replica has halted, and its waits for other data are over", func() bool {
			_, _, halted := a.region.Standing()
			return halted != nil && time.Since(a.started) > 2*startupWait
		})
		await.True(t, waitTimeout, "the port is closed", func() bool { return isDNSPortClosed(p.DNSAddress) })
	})
}

func TestConfirmationsOfAnIdleRegionWriteNothing(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "west", "a", noServices)
		b := a.admit(t, "west", "b", noServices)
		await.True(t, waitTimeout, "both replicas are confirmed for 2 s without a log entry", func() bool {
			before, since := a.region.AppliedIndex(), time.Now()
			await.True(t, waitTimeout, "later confirmations", func() bool {
				return a.region.Confirmed().Sub(since) > 2*time.Second && b.region.Confirmed().Sub(since) > 2*time.Second
			})
			return a.region.AppliedIndex() == before
		})
	})
}

// The replica is not told to stop, as when it was removed while it was unreachable.
func TestRemovedReplicaClosesItsDNSPort(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		services := writeServices(t, "10.0.0.1")
		a := startFirstReplica(t, "west", "a", services)
		p := newPlace(t, "west", "b")
		p.DNSAddress = freeAddress(t)
		a.join(t, p)
		start(t, p, services)
		await.True(t, waitTimeout, "DNS answers", func() bool { return dnsAnswersWith(t, p.DNSAddress, "10.0.0.1") })
		must.OK(t, a.region.Write(timeoutContext(t, waitTimeout), &state.RemoveReplica{Name: "b"}))
		await.True(t, waitTimeout, "the port is closed", func() bool { return isDNSPortClosed(p.DNSAddress) })
	})
}

// A new replica has only a part of its region's history when the region's other replica stops.
func TestHistoryFromBeforeTheAdmissionIsNeverServed(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		a := startWithSnapshot(t)
		history := a.region.Own()
		p := newPlace(t, "west", "b")
		p.DNSAddress = freeAddress(t)
		a.join(t, p)
		must.OK(t, a.stop())
		b := start(t, p, noServices)
		must.OK(t, b.tee.Reset(history))
		await.True(t, waitTimeout, "its waits for other data are over", func() bool { return time.Since(b.started) > 2*startupWait })
		if b.ready.Loaded() || !isDNSPortClosed(p.DNSAddress) {
			t.Errorf("the replica serves clients, and waits for %q", b.ready.WaitingFor())
		}
		start(t, Place{DataDir: a.cfg.DataDir}, a.cfg.Services)
		await.True(t, waitTimeout, "DNS answers", func() bool { return dnsAnswersWith(t, p.DNSAddress, "10.0.0.1") })
	})
}
