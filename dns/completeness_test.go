package dns

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality/follow/completeness"
	"github.com/federator/federator/test/support/await"
)

// serverKnowing returns a server without sockets, whose replica reports a fixed completeness.
func (f *fixture) serverKnowing(known completeness.State, change ...func(*Config)) *Server {
	s := f.server(append(change, func(c *Config) { c.Completeness = func() completeness.State { return known } })...)
	watch := f.cat.Watch()
	defer watch.Close()
	s.refresh(watch)
	return s
}

// verdict is what a response says, apart from its records.
type verdict struct {
	Rcode, EDE int
	Empty      bool
}

var (
	current      = verdict{}
	stale        = verdict{EDE: edeStale}
	noRecords    = verdict{Empty: true}
	staleEmpty   = verdict{EDE: edeStale, Empty: true}
	noName       = verdict{Rcode: mdns.RcodeNameError, Empty: true}
	staleNoName  = verdict{Rcode: mdns.RcodeNameError, EDE: edeStaleNX, Empty: true}
	notKnownHere = verdict{Rcode: mdns.RcodeRefused, EDE: edeNotReady, Empty: true}
)

func verdictOf(t *testing.T, s *Server, name string, qtype uint16, client string) verdict {
	t.Helper()
	r := ask(t, s, new(mdns.Msg).SetQuestion(name+".clusterset.local.", qtype).SetEdns0(usualUDPSize, false), client)
	if r.Rcode == mdns.RcodeRefused && (r.Authoritative || len(r.Ns) > 0) {
		t.Errorf("a refusal must not look like a negative answer:\n%v", r)
	}
	return verdict{Rcode: r.Rcode, EDE: edeOf(r), Empty: len(r.Answer) == 0}
}

func TestAnswersSayWhatTheReplicaDoesNotKnow(t *testing.T) {
	states := [...]completeness.State{
		{StaleFrom: time.Now().Add(time.Hour)},
		{StaleFrom: time.Now()},
		{Unconfirmed: []string{"eu-central"}},
		{Missing: true, MissingClusters: []string{"south-1"}},
	}
	f := newFixture(t)
	f.upsert("us-west", set("us-west-1", catalog.ServiceName{Namespace: "shop", Name: "idle"}))
	for _, c := range []struct {
		name  string
		qtype uint16
		want  [len(states)]verdict
	}{
		{"checkout.shop.svc", mdns.TypeA, [...]verdict{current, stale, current, stale}}, // eu-central only stands by
		{"_http._tcp.checkout.shop.svc", mdns.TypeSRV, [...]verdict{current, stale, current, stale}},
		{"db.shop.svc", mdns.TypeA, [...]verdict{current, stale, current, stale}},
		{"catalog.shop.svc", mdns.TypeA, [...]verdict{current, stale, stale, stale}}, // it runs only in eu-central
		{"10-2-1-1.catalog.shop.svc", mdns.TypeA, [...]verdict{current, stale, stale, stale}},
		// Some resolvers fail a whole lookup if one of its two queries is refused.
		{"catalog.shop.svc", mdns.TypeAAAA, [...]verdict{noRecords, staleEmpty, staleEmpty, staleEmpty}},
		{"idle.shop.svc", mdns.TypeA, [...]verdict{noRecords, staleEmpty, staleEmpty, notKnownHere}},
		{"idle.shop.svc", mdns.TypeSRV, [...]verdict{noRecords, staleEmpty, staleEmpty, notKnownHere}},
		{"other.shop.svc", mdns.TypeA, [...]verdict{noName, staleNoName, staleNoName, notKnownHere}},
		{"10-9-0-1.other.shop.svc", mdns.TypeA, [...]verdict{noName, staleNoName, staleNoName, notKnownHere}},
		{"_http._tcp.other.shop.svc.active", mdns.TypeSRV, [...]verdict{noName, staleNoName, staleNoName, notKnownHere}},
		{"db-0.south-1.other.shop.svc", mdns.TypeA, [...]verdict{noName, staleNoName, staleNoName, notKnownHere}},
		// A search domain makes these of other names. No service can have them, and a refusal would end the search.
		{"db.svc", mdns.TypeA, [...]verdict{noName, staleNoName, staleNoName, staleNoName}},
		{"api.pay.example.svc", mdns.TypeA, [...]verdict{noName, staleNoName, staleNoName, staleNoName}},
		{"s3.us-east-1.amazonaws.com.svc", mdns.TypeA, [...]verdict{noName, staleNoName, staleNoName, staleNoName}},
		{"api.pay.example.shop.svc", mdns.TypeA, [...]verdict{noName, staleNoName, staleNoName, staleNoName}},
		{"db.example", mdns.TypeA, [...]verdict{noName, staleNoName, staleNoName, staleNoName}},
		{"db-9.us-west-1.db.shop.svc", mdns.TypeA, [...]verdict{noName, staleNoName, staleNoName, notKnownHere}},
		{"checkout.shop.svc.mars.region", mdns.TypeA, [...]verdict{noName, staleNoName, staleNoName, notKnownHere}},
	} {
		for i, known := range states {
			if got := verdictOf(t, f.serverKnowing(known), c.name, c.qtype, westClient); got != c.want[i] {
				t.Errorf("%s %s with %+v: got %+v, want %+v", c.name, mdns.TypeToString[c.qtype], known, got, c.want[i])
			}
		}
	}
}

// CoreDNS prefers an old negative answer to a newer address while the replicas are down.
func TestNegativeAnswersThatAnExportWouldChangeAreNotCached(t *testing.T) {
	f := newFixture(t)
	f.upsert("us-west", set("us-west-1", catalog.ServiceName{Namespace: "shop", Name: "idle"}))
	s := f.server()
	for _, c := range []struct {
		name  string
		qtype uint16
		ttl   uint32
	}{
		{"other.shop.svc", mdns.TypeA, 0},
		{"other.shop.svc.us-west.region", mdns.TypeAAAA, 0},
		{"db-9.us-west-1.db.shop.svc", mdns.TypeA, 0},
		{"idle.shop.svc", mdns.TypeA, 0},
		{"_http._tcp.idle.shop.svc.active", mdns.TypeSRV, 0},
		{"catalog.shop.svc", mdns.TypeAAAA, 1}, // a client waits for this answer too
		{"db.svc", mdns.TypeA, 1},              // and for this one, before it tries its next search domain
		{"api.pay.example.svc", mdns.TypeA, 1},
	} {
		r := ask(t, s, new(mdns.Msg).SetQuestion(c.name+".clusterset.local.", c.qtype), westClient)
		if soa := r.Ns[0].(*mdns.SOA); soa.Hdr.Ttl != c.ttl || soa.Minttl != c.ttl {
			t.Errorf("%s: got %v, want the TTL %d", c.name, soa, c.ttl)
		}
	}
}

func TestPodsGetNoAddressAtWhichThePortIsClosed(t *testing.T) {
	const pod, unknownSender, otherCluster = westClient, "172.18.0.9", "10.3.0.9"
	const machine = "172.18.0.10" // an unknown sender too, but of a replica that does not run in a pod
	f := newFixture(t)
	export := func(name, source string, targetPorts map[string]uint16) catalog.ServiceName {
		service := catalog.ServiceName{Namespace: "shop", Name: name}
		record := set("us-west-1", service, ep("10.1.7.1", "a"))
		record.Set.Source = source
		record.Set.Endpoints[0].Ports = targetPorts
		f.upsert("us-west", record)
		return service
	}
	imported := export("imported", "kube", map[string]uint16{"http": 8080})
	mapped := export("mapped", "kube", map[string]uint16{"http": 8080})
	export("direct", "kube", map[string]uint16{"http": 80})
	export("machines", "file", nil)
	fewerPorts := set("eu-central-1", export("union", "kube", nil), ep("10.2.7.1", "a"))
	fewerPorts.Set.Ports = ports[:1]
	f.upsert("eu-central", fewerPorts)

	var withheld []catalog.ServiceName
	clusters := [...]completeness.Cluster{completeness.Current, completeness.Outdated, completeness.Unlisted}
	for _, c := range []struct {
		name, client string
		qtype        uint16
		want         [len(clusters)]verdict
	}{
		{"imported.shop.svc", pod, mdns.TypeA, [...]verdict{current, stale, stale}},
		{"imported.shop.svc", unknownSender, mdns.TypeA, [...]verdict{current, notKnownHere, notKnownHere}},
		{"imported.shop.svc", machine, mdns.TypeA, [...]verdict{current, current, notKnownHere}},
		{"imported.shop.svc", otherCluster, mdns.TypeA, [...]verdict{current, current, notKnownHere}},
		{"mapped.shop.svc", pod, mdns.TypeA, [...]verdict{noRecords, notKnownHere, notKnownHere}},
		{"mapped.shop.svc", pod, mdns.TypeSRV, [...]verdict{current, current, notKnownHere}},
		{"mapped.shop.svc.us-west.region", pod, mdns.TypeA, [...]verdict{current, current, current}},
		{"union.shop.svc", pod, mdns.TypeA, [...]verdict{noRecords, notKnownHere, notKnownHere}},
		{"direct.shop.svc", pod, mdns.TypeA, [...]verdict{current, current, notKnownHere}},
		{"machines.shop.svc", unknownSender, mdns.TypeA, [...]verdict{current, current, current}},
		{"db.shop.svc", pod, mdns.TypeA, [...]verdict{current, current, current}},
	} {
		for i, cluster := range clusters {
			known := completeness.State{Cluster: cluster, InPod: c.client != machine}
			s := f.serverKnowing(known, inCluster(newVIPs(map[catalog.ServiceName]string{imported: "10.96.0.7"})),
				func(c *Config) { c.Withheld = func(name catalog.ServiceName) { withheld = append(withheld, name) } })
			if got := verdictOf(t, s, c.name, c.qtype, c.client); got != c.want[i] {
				t.Errorf("%s %s from %s in cluster state %d: got %+v, want %+v", c.name, mdns.TypeToString[c.qtype], c.client, cluster, got, c.want[i])
			}
		}
	}
	if want := []catalog.ServiceName{mapped, fewerPorts.Set.Service}; !slices.Equal(withheld, want) {
		t.Errorf("check was told about %v, want %v", withheld, want)
	}
}

func TestObsoleteReplicaClosesItsPortUntilItIsAMemberAgain(t *testing.T) {
	var obsolete atomic.Bool
	s := newFixture(t).run(func(c *Config) {
		c.Completeness = func() completeness.State { return completeness.State{Obsolete: obsolete.Load()} }
	})
	query := func(network string) error {
		client := mdns.Client{Net: network}
		_, _, err := client.Exchange(new(mdns.Msg).SetQuestion(svc, mdns.TypeA), s.Addr()[0].String())
		return err
	}
	for _, closed := range []bool{true, false} {
		obsolete.Store(closed)
		for _, network := range []string{"udp", "tcp"} {
			await.Until(t, 10*time.Second, fmt.Sprintf("%s closed: %t", network, closed), func() error {
				err := query(network)
				if closed && errors.Is(err, syscall.ECONNREFUSED) || !closed && err == nil {
					return nil
				}
				return fmt.Errorf("the query ended with %v", err)
			})
		}
	}
}

// The goroutine that follows the replica hangs, as it has after a pause of the process. The answers must turn stale without it.
func TestAnswersTurnStaleWithoutAnUpdate(t *testing.T) {
	hang := make(chan struct{})
	defer close(hang)
	var calls atomic.Int32
	s := newFixture(t).run(func(c *Config) {
		c.Completeness = func() completeness.State {
			if calls.Add(1) > 1 {
				<-hang
			}
			return completeness.State{StaleFrom: time.Now().Add(300 * time.Millisecond)}
		}
	})
	await.Until(t, 10*time.Second, "a stale answer", func() error {
		r, err := mdns.Exchange(new(mdns.Msg).SetQuestion(svc, mdns.TypeA).SetEdns0(usualUDPSize, false), s.Addr()[0].String())
		if err == nil && edeOf(r) != edeStale {
			err = fmt.Errorf("answered %v", r)
		}
		return err
	})
}
