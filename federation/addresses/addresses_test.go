package addresses

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/peering/membership"
)

func machineWith(addresses ...string) interfaces.Machine {
	m := interfaces.Machine{Default4: "eth0"}
	for _, a := range addresses {
		m.Addresses = append(m.Addresses, interfaces.Address{Prefix: netip.MustParsePrefix(a), Link: "eth0"})
	}
	return m
}

// A replica starts twice, and the machine's addresses may change in between. Its recorded address is lost only if the machine had it
// before and lacks it now. The replica then takes another address of the interface, if there is a usable one.
func TestTrackerDetectsAddressChange(t *testing.T) {
	record := func(host string) catalog.Replica {
		return catalog.Replica{PeerAddress: net.JoinHostPort(host, "7443"), GossipAddress: net.JoinHostPort(host, "7946")}
	}
	for name, tt := range map[string]struct {
		self       string             // the host in the replica's record
		first, now interfaces.Machine // the machine at the first and at the second start
		want, gone string             // the expected current host, and the expected lost host
	}{
		"the address is unchanged": {
			self:  "10.0.0.3",
			first: machineWith("10.0.0.3/24"),
			now:   machineWith("10.0.0.3/24"),
			want:  "10.0.0.3",
			gone:  "",
		},
		"DHCP gave another one": {
			self:  "10.0.0.3",
			first: machineWith("10.0.0.3/24"),
			now:   machineWith("10.0.0.33/24"),
			want:  "10.0.0.33",
			gone:  "10.0.0.3",
		},
		"an additional address": {
			self:  "10.0.0.3",
			first: machineWith("10.0.0.3/24"),
			now:   machineWith("10.0.0.33/24", "10.0.0.3/24"),
			want:  "10.0.0.3",
			gone:  "",
		},
		"behind NAT, where it never was": {
			self:  "203.0.113.7",
			first: machineWith("10.0.0.3/24"),
			now:   machineWith("10.0.0.33/24"),
			want:  "203.0.113.7",
			gone:  "",
		},
		"a name": {
			self:  "c.example",
			first: machineWith("10.0.0.3/24"),
			now:   machineWith("10.0.0.33/24"),
			want:  "c.example",
			gone:  "",
		},
		"the interface is down, or not up yet": {
			self:  "10.0.0.3",
			first: machineWith("10.0.0.3/24"),
			now:   machineWith("127.0.0.1/8"),
			want:  "10.0.0.3",
			gone:  "10.0.0.3",
		},
		"another network": {
			self:  "10.0.0.3",
			first: machineWith("10.0.0.3/24"),
			now:   machineWith("192.0.2.9/24"),
			want:  "192.0.2.9",
			gone:  "10.0.0.3",
		},
	} {
		dir, self := datadir.Dir(t.TempDir()), record(tt.self)
		for _, m := range []interfaces.Machine{tt.first, tt.now} { // two consecutive starts
			w := Tracker{Info: &datadir.ReplicaInfo{Replica: self}, Dir: dir, Look: func() (interfaces.Machine, error) { return m, nil }}
			if _, err := w.LocateSelf(); err != nil {
				t.Fatal(err)
			}
			now, gone := w.Now()
			if m.Addresses[0] != tt.now.Addresses[0] { // the first start only records what the machine had
				continue
			}
			if !membership.SameAddress(now, record(tt.want)) || gone != tt.gone {
				t.Errorf("%s: expected %s, and %q gone; found %s, %s and %q",
					name, tt.want, tt.gone, now.PeerAddress, now.GossipAddress, gone)
			}
		}
	}
}

// Replica c announces its addresses repeatedly, and each announcement returns the result of the last trial (connection test).
// A failed trial is repeated after trialRetry. A successful one is repeated only for a new address.
func TestTrialsRetryOnlyFailedAddresses(t *testing.T) {
	var trials Trials
	now := time.Unix(1000, 0)
	announce := func(peer string) *pb.AddressTrial { return trials.Hear("c", peer, "10.0.0.3:7946", now) }
	if announce("") != nil || len(trials.due(now)) != 0 {
		t.Error("expected no trial for a replica that announces no address")
	}
	if announce("10.0.0.3:7443") != nil {
		t.Error("expected nothing to be known before it was tried")
	}

	// due hands each trial out only once. The first one fails over TCP, and works over UDP.
	due := trials.due(now)
	if len(due) != 1 || len(trials.due(now)) != 0 {
		t.Fatalf("expected one trial to be due, and none while it runs; found %d", len(due))
	}
	trials.end(due[0], errors.New("TCP: refused"), nil, now)
	if got := announce("10.0.0.3:7443"); got.GetPeerError() != "TCP: refused" || got.GetGossipError() != "" {
		t.Errorf("expected only the TCP error, found %v", got)
	}

	// The retry succeeds.
	now = now.Add(trialRetry + time.Second)
	announce("10.0.0.3:7443")
	if due = trials.due(now); len(due) != 1 {
		t.Fatalf("expected the failed trial to be due again, found %d trials", len(due))
	}
	trials.end(due[0], nil, nil, now) // both TCP and UDP work
	now = now.Add(trialRetry + time.Second)
	if got := announce("10.0.0.3:7443"); got == nil || got.GetPeerError() != "" || len(trials.due(now)) != 0 {
		t.Errorf("expected that a good address is left alone, found %v", got)
	}
	if announce("10.0.0.33:7443") != nil || len(trials.due(now)) != 1 {
		t.Error("expected that a new address is tried")
	}
	trials.due(now.Add(trialValid + time.Second)) // also drops expired entries
	if len(trials.all) != 0 {
		t.Error("expected that a replica is forgotten after its announcements stop")
	}
}

// An address is lost once the machine has had it, and has then lacked it for awayFor (5 seconds) without interruption.
func TestBindingDetectsLostAddress(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		missing []bool // one sample per second
		want    bool
	}{
		"the address is present":          {[]bool{false, false, false, false, false, false, false, false}, false},
		"the address is gone":             {[]bool{false, true, true, true, true, true, true, true}, true},
		"the address is gone for a while": {[]bool{false, true, true, true, true, false, true, true}, false},
		"it never was the machine's":      {[]bool{true, true, true, true, true, true, true, true}, false},
	} {
		var h binding
		got := false
		for i, missing := range c.missing {
			got = h.lost(missing, now.Add(time.Duration(i)*time.Second))
		}
		if got != c.want {
			t.Errorf("%s: expected %v, found %v", name, c.want, got)
		}
	}
}
