package addresses

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/peering/membership"
)

// phase gives a machine some addresses for a while, and says where its replica must be at the end.
type phase struct {
	addresses string // such as "eth0=10.1.0.5/24 eth1="; "" if they cannot be listed
	lasts     time.Duration
	reboot    bool
	want      string
}

func (p phase) look() (m interfaces.Machine, err error) {
	if p.addresses == "" {
		return m, syscall.EMFILE
	}
	for field := range strings.FieldsSeq(p.addresses) {
		link, prefix, _ := strings.Cut(field, "=")
		m.Links = append(m.Links, link)
		if prefix != "" {
			m.Addresses = append(m.Addresses, interfaces.Address{Prefix: netip.MustParsePrefix(prefix), Link: link})
		}
	}
	return m, nil
}

// The replica starts at the address home, on eth0 of a machine with two interfaces. Each phase then gives the machine other addresses
// ("eth0=" is an interface without any). The replica soon follows a new address of its interface, moves to another interface only
// after otherInterfaceAfter, and returns when its old address does.
func TestFollowAddress(t *testing.T) {
	const home = "10.1.0.5"
	const eth0, eth1 = "eth0=10.1.0.5/24 ", "eth1=10.2.0.5/24 "
	const short, long = 20 * time.Second, otherInterfaceAfter + 20*time.Second
	for name, phases := range map[string][]phase{
		"stays although another interface has an address": {
			{addresses: "eth0= " + eth1, lasts: short, want: home},
			{addresses: eth0 + eth1, lasts: short, want: home},
		},
		"stays if its address comes late at boot": {
			{addresses: "eth0= " + eth1, lasts: short, reboot: true, want: home},
			{addresses: eth0 + eth1, lasts: short, want: home},
		},
		"waits for its interface to be created":    {{addresses: eth1, lasts: short, reboot: true, want: home}},
		"ignores its network on another interface": {{addresses: "eth0= eth1=10.1.0.6/24", lasts: short, want: home}},
		"ignores another address family":           {{addresses: "eth0=2001:db8::5/64", lasts: short, want: home}},
		"stays if the addresses cannot be listed":  {{addresses: "", lasts: long, want: home}},
		"moves to a new DHCP lease":                {{addresses: "eth0=10.7.0.9/24 " + eth1, lasts: short, want: "10.7.0.9"}},
		// eth0 itself is gone here, so an interface with an address in its network is taken to be eth0 under a new name.
		"moves to a renamed interface": {{addresses: eth1 + "ens3=10.1.0.9/24", lasts: short, reboot: true, want: "10.1.0.9"}},
		"moves to another interface eventually, and back": {
			{addresses: "eth0= " + eth1, lasts: long, want: "10.2.0.5"},
			{addresses: eth0 + eth1, lasts: short, reboot: true, want: home},
			{addresses: eth0 + eth1, lasts: long, want: home},
		},
		"returns after two moves": {
			{addresses: "eth0=10.1.0.100/24", lasts: short, want: "10.1.0.100"},
			{addresses: "eth0=10.1.0.101/24", lasts: short, want: "10.1.0.101"},
			{addresses: "eth0=10.1.0.101/24 " + eth0, lasts: short, want: home},
		},
	} {
		t.Run(name, func(t *testing.T) {
			firstBoot := phase{addresses: eth0 + eth1, lasts: short, reboot: true, want: home}
			synctest.Test(t, func(t *testing.T) { runPhases(t, slices.Insert(phases, 0, firstBoot)) })
		})
	}
}

// runPhases runs a single replica through the phases, and restarts it as the agent does.
func runPhases(t *testing.T, phases []phase) {
	dir := datadir.Dir(t.TempDir())
	self := catalog.Replica{Name: "a", Region: "r", PeerAddress: "10.1.0.5:7443", GossipAddress: "10.1.0.5:7946", DNSAddress: "10.1.0.5:53"}
	if err := datadir.WriteJSON(dir.ReplicaFile(), datadir.ReplicaInfo{Format: datadir.Format, Replica: self}); err != nil {
		t.Fatal(err)
	}
	var current phase
	var f *follower
	var dns string
	start := func(previous *Tracker) {
		info, err := dir.ReplicaInfo()
		if err != nil {
			t.Fatal(err)
		}
		w := &Tracker{
			Info: &info, Dir: dir, Log: slog.New(slog.DiscardHandler), Look: func() (interfaces.Machine, error) { return current.look() },
			Members: &membership.Members{Self: info.Replica, Catalog: catalog.New("r", "r")},
		}
		w.Resume(previous)
		_, _ = w.LocateSelf()
		if dns, err = w.DNSAddress(t.Context()); err != nil {
			t.Fatal(err)
		}
		f = &follower{Tracker: w, duplicateChecked: time.Now().AddDate(1, 0, 0)} // skip the search for a duplicate, which needs a network
	}
	for _, current = range phases {
		if current.reboot {
			start(&Tracker{})
		}
		for range current.lasts / addressPollInterval {
			time.Sleep(addressPollInterval)
			if restart := f.step(t.Context(), time.Now()); restart {
				start(f.Tracker)
			}
		}
		if got := f.Info.Replica.PeerAddress; got != current.want+":7443" || dns != current.want+":53" {
			t.Fatalf("with %q the replica is at %s and DNS at %s, want %s", current.addresses, got, dns, current.want)
		}
	}
}

// If the interfaces cannot be listed, OwnAddresses returns the last known addresses, so that DNS keeps its sockets.
func TestOwnAddressesSurviveListingError(t *testing.T) {
	current := phase{addresses: "eth0=10.1.0.5/24"}
	w := &Tracker{Log: slog.New(slog.DiscardHandler), Look: func() (interfaces.Machine, error) { return current.look() }}
	want := w.OwnAddresses()
	current = phase{} // listing the addresses now fails
	if got := w.OwnAddresses(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
