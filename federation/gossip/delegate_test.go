package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/federator/federator/catalog"
)

func TestDelegateAcceptsOnlyReplicasOfFederation(t *testing.T) {
	removed := errors.New("the region was removed")
	d := delegate{&Gossip{cfg: Config{Allowed: func(region, _ string) error {
		if region == "gone" {
			return removed
		}
		return nil
	}}}}
	ip := net.IPv4(192, 0, 2, 1).To4()
	meta := appendText([]byte{wireVersion}, "192.0.2.1:7443")
	overlongMeta := append(meta[:len(meta):len(meta)], 0)
	tests := []struct {
		name string
		node memberlist.Node
		ok   bool
	}{
		{"a replica", memberlist.Node{Name: "eu/r1", Addr: ip, Port: 7946, Meta: meta}, true},
		{"of a removed region", memberlist.Node{Name: "gone/r1", Addr: ip, Port: 7946, Meta: meta}, false},
		{"without a region", memberlist.Node{Name: "r1", Addr: ip, Port: 7946, Meta: meta}, false},
		{"with a name that is no label", memberlist.Node{Name: "eu/R 1", Addr: ip, Port: 7946, Meta: meta}, false},
		{"without meta", memberlist.Node{Name: "eu/r1", Addr: ip, Port: 7946}, false},
		{"with a trailing byte in its meta", memberlist.Node{Name: "eu/r1", Addr: ip, Port: 7946, Meta: overlongMeta}, false},
		{"at no address", memberlist.Node{Name: "eu/r1", Addr: net.IPv4zero, Port: 7946, Meta: meta}, false},
		{"at half an address", memberlist.Node{Name: "eu/r1", Addr: []byte{1, 2}, Port: 7946, Meta: meta}, false},
		{"at no port", memberlist.Node{Name: "eu/r1", Addr: ip, Meta: meta}, false},
	}
	for _, tt := range tests {
		if err := d.NotifyAlive(&tt.node); (err == nil) != tt.ok {
			t.Errorf("a node %s: got error %v, want accepted = %t", tt.name, err, tt.ok)
		}
	}
}

// The address in the region's record ("new") wins over the one that memberlist knows ("old"), however the replica is named.
func TestDirectoryDial(t *testing.T) {
	d := newDirectory(NodeName{"us", "r0"})
	d.setMember(target{NodeName: NodeName{"eu", "r0"}, UDP: netip.MustParseAddrPort("192.0.2.1:7946"), TCP: "old:7443"})
	d.record([]target{{NodeName: NodeName{"eu", "r0"}, UDP: netip.MustParseAddrPort("192.0.2.2:7946"), TCP: "new:7443"}})
	// A join spells the name eu.r0, because memberlist would cut it at the slash.
	for _, a := range []memberlist.Address{{Name: "eu/r0"}, {Name: "eu.r0", Addr: "192.0.2.2:7946"}, {Addr: "192.0.2.2:7946"}} {
		if got, err := d.dial(a); err != nil || got != "new:7443" {
			t.Errorf("%s: got %q, %v, want new:7443", a.String(), got, err)
		}
	}
	// The UDP address identifies a replica only if no name is given.
	if _, err := d.dial(memberlist.Address{Name: "eu/r9", Addr: "192.0.2.2:7946"}); err == nil {
		t.Error("a replica that nobody knows has an address")
	}
}

// Every replica has announced 10.0.0.1 to memberlist. Only an address resolved from a host name (Named) overrides that.
func TestDirectoryPrefersResolvedHostName(t *testing.T) {
	at := netip.MustParseAddrPort
	d := newDirectory(NodeName{"us", "r0"})
	d.record([]target{
		{NodeName: NodeName{"eu", "balanced"}, UDP: at("192.0.2.2:7946"), Named: true},
		{NodeName: NodeName{"eu", "unknown"}},                          // its host name never resolved
		{NodeName: NodeName{"eu", "moved"}, UDP: at("192.0.2.3:7946")}, // its record still has the old address
	})
	for name, want := range map[string]string{
		"eu/balanced": "192.0.2.2:7946",
		"eu/unknown":  "10.0.0.1:7946",
		"eu/moved":    "10.0.0.1:7946",
		"eu/new":      "10.0.0.1:7946", // has no record
		"":            "10.0.0.1:7946",
	} {
		if got := d.udpAddress(memberlist.Address{Name: name, Addr: "10.0.0.1:7946"}); got != want {
			t.Errorf("packets to %q: expected at %s, found at %s", name, want, got)
		}
	}
}

func TestDirectoryCachesLookups(t *testing.T) {
	d := newDirectory(NodeName{"us", "r0"})
	lookups := 0
	var lookupErr error
	d.lookup = func(context.Context, string) (netip.Addr, error) {
		lookups++
		return netip.MustParseAddr("192.0.2.7"), lookupErr
	}
	now := time.Unix(0, 0)
	for range 3 {
		if ap, err := d.locate(t.Context(), now, "pod-1.agents:7946"); err != nil || ap.String() != "192.0.2.7:7946" {
			t.Fatalf("got %v, %v, want 192.0.2.7:7946", ap, err)
		}
	}
	// An hour later the cache entry has expired. The second lookup fails, and the cached address is still used.
	lookupErr = errors.New("no answer")
	if _, err := d.locate(t.Context(), now.Add(time.Hour), "pod-1.agents:7946"); err != nil || lookups != 2 {
		t.Errorf("got %d lookups and error %v, want 2 and no error", lookups, err)
	}
	if _, err := d.locate(t.Context(), now, "pod-2.agents:7946"); err == nil {
		t.Error("a name that never resolved has an address")
	}
}

func TestConfigReportsEverythingMissingAtOnce(t *testing.T) {
	err := (&Config{Region: "US", Name: "r0"}).Validate()
	var joined interface{ Unwrap() []error }
	const want = 1 + 1 + 8 // the upper-case region, the empty trust domain, and eight required dependencies
	if !errors.As(err, &joined) || len(joined.Unwrap()) != want {
		t.Errorf("got %v, want %d errors", err, want)
	}
}

// A resync message tells replicas to pull a cluster's complete health. Gossip can deliver it many times, so announce returns true
// only for a version that is newer than the last one.
func TestResyncIsAnnouncedOncePerVersion(t *testing.T) {
	p := newPuller()
	m := resync{Cluster: testCluster, Version: catalog.HealthVersion{Epoch: 1, Tenure: 1, Seq: 5}}
	if !p.announce(m) || p.announce(m) {
		t.Error("want a version to be reported as new the first time, and not the second")
	}
	m.Version.Tenure++
	if !p.announce(m) {
		t.Error("a newer version was not reported as new")
	}
}

// Of ten queued changes of one endpoint, the outbox keeps only the newest. That leaves room for exactly maxQueued-1 more.
func TestOutboxReplacesOlderChange(t *testing.T) {
	const replicas, overheadBytes, limitBytes = 3, 2, 10000
	o := newOutbox(func() int { return replicas })
	for seq := range uint64(10) {
		o.change(testCluster, healthDelta("e1", seq).Changes[0])
	}
	messages := o.queue.GetBroadcasts(overheadBytes, limitBytes)
	if len(messages) != 1 || o.pending() != 1 || o.full(testCluster, maxQueued-1) {
		t.Fatalf("got %d messages and %v pending, want the changes to occupy one queue entry", len(messages), o.pending())
	}
	if d, err := decodeDelta(messages[0]); err != nil || d.Changes[0].Version.Seq != 9 {
		t.Errorf("got %v, %v, want the last change, with sequence number 9", d, err)
	}
	if !o.full(testCluster, maxQueued) {
		t.Error("the outbox has no limit")
	}
}
