package daemon

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/machine/conntrack"
)

var (
	nodeAddress = netip.MustParseAddr("192.168.0.1")
	clusterIP   = netip.MustParseAddrPort("10.96.0.5:80")
	remote      = netip.MustParseAddrPort("10.2.0.9:8080")
	local       = netip.MustParseAddrPort("10.1.0.9:8080")
)

func somePods() map[netip.Addr]pod {
	return map[netip.Addr]pod{
		netip.MustParseAddr("10.1.0.2"): {uid: "a", name: "shop/cart-1", workload: "shop/cart", hasOwner: true},
		netip.MustParseAddr("10.1.0.3"): {uid: "b", name: "shop/meshed-1", workload: "shop/meshed", hasSidecar: true},
		local.Addr():                    {uid: "c", name: "shop/web-1", workload: "shop/web"},
	}
}

func entry(id uint32, client string, dialed, server netip.AddrPort) conntrack.Entry {
	from := netip.AddrPortFrom(netip.MustParseAddr(client), uint16(40000+id))
	return conntrack.Entry{ID: id, Client: from, Dialed: dialed, Server: server, IsAnswered: true, IsAccepted: true, IsEstablished: true}
}

func TestEachCallerIsReportedByOneNode(t *testing.T) {
	for _, c := range []struct {
		name       string
		entry      conntrack.Entry
		isReported bool
		workload   string
	}{
		{"a pod through kube-proxy", entry(1, "10.1.0.2", clusterIP, remote), true, "shop/cart"},
		{"a pod that has resolved the endpoint", entry(1, "10.1.0.2", remote, remote), true, "shop/cart"},
		{"a pod with a sidecar", entry(1, "10.1.0.3", remote, remote), false, ""},
		{"another node's pod", entry(1, "10.1.1.2", local, local), false, ""},
		{"the kubelet's probe", entry(1, nodeAddress.String(), local, local), false, ""},
		{"a program on the node", entry(1, nodeAddress.String(), clusterIP, remote), true, ""},
		{"a visitor of a node port", entry(1, "203.0.113.7", netip.AddrPortFrom(nodeAddress, 30080), local), true, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := &flows{all: map[flowKey]*flow{}}
			f.note([]conntrack.Entry{c.entry}, somePods(), []netip.Addr{nodeAddress}, time.Now())
			found := f.report(time.Now()).All
			if (len(found) == 1) != c.isReported || c.isReported && found[0].Workload != c.workload {
				t.Errorf("expected a flow of %q: %v, found %v", c.workload, c.isReported, found)
			}
		})
	}
}

func TestAConnectionThatIsNeverAnsweredIsNoSuccess(t *testing.T) {
	f := &flows{all: map[flowKey]*flow{}}
	dropped := conntrack.Entry{ID: 1, Client: netip.MustParseAddrPort("10.1.0.2:40000"), Dialed: clusterIP, Server: remote}
	now := time.Now()
	for range 2 {
		now = now.Add(time.Second)
		f.note([]conntrack.Entry{dropped}, somePods(), nil, now)
	}
	if found := f.report(now).All[0]; found.Unanswered != 1 || found.Open != 0 || found.SinceAccepted != nil {
		t.Errorf("expected one unanswered connection and nothing else, found %v", found)
	}
}

func TestAPodDoesNotInheritTheCallsOfItsAddress(t *testing.T) {
	f := &flows{all: map[flowKey]*flow{}}
	pods := somePods()
	now := time.Now()
	f.note([]conntrack.Entry{entry(1, "10.1.0.2", clusterIP, remote)}, pods, nil, now)
	pods[netip.MustParseAddr("10.1.0.2")] = pod{uid: "d", name: "bank/teller-1", workload: "bank/teller"}
	f.note(nil, pods, nil, now.Add(time.Second))
	if found := f.report(now).All; len(found) != 1 || found[0].Workload != "shop/cart" || found[0].Open != 0 {
		t.Errorf("expected the earlier calls of shop/cart, found %v", found)
	}
}

func TestTooManyFlowsAreAProblem(t *testing.T) {
	f := &flows{all: map[flowKey]*flow{}}
	var entries []conntrack.Entry
	for i := range uint16(maxFlows + 1) {
		entries = append(entries, entry(uint32(i), "10.1.0.2", clusterIP, netip.AddrPortFrom(remote.Addr(), i+1)))
	}
	f.note(entries, somePods(), nil, time.Now())
	if found := f.report(time.Now()); found.Problem == "" || len(found.All) != maxFlows {
		t.Errorf("expected %d flows and a problem, found %d and %q", maxFlows, len(found.All), found.Problem)
	}
}

func TestANewTargetIsLookedAtAsSoonAsThatIsCheap(t *testing.T) {
	for name, c := range map[string]struct {
		address    string
		cost, want time.Duration
	}{
		"a known target":  {"10.2.0.1:80", time.Millisecond, minRest},
		"a new one":       {"10.2.0.2:80", time.Millisecond, minUrgent},
		"in a full table": {"10.2.0.2:80", time.Second, maxRest},
	} {
		synctest.Test(t, func(t *testing.T) {
			targets := newTargets()
			tell := func(address string) {
				targets.follow(&nodespb.Instructions{Targets: []*nodespb.Target{{Address: address, State: nodespb.TargetState_TARGET_STATE_SERVING}}})
			}
			tell("10.2.0.1:80")
			<-targets.needsLook
			<-targets.hasGrown
			tell(c.address)
			began := time.Now()
			if targets.awaitLook(t.Context(), c.cost); time.Since(began) != c.want {
				t.Errorf("%s: expected a look after %s, found %s", name, c.want, time.Since(began))
			}
		})
	}
}
