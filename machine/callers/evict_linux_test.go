package callers

import (
	"net"
	"net/netip"
	"testing"

	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/test/support/must"
)

func TestEvictionSparesTheReplication(t *testing.T) {
	t.Parallel()
	known, unknown := []netip.Addr{netip.MustParseAddr("127.0.0.3")}, []netip.Addr{netip.MustParseAddr("127.0.0.9")}
	ignored := []netip.Prefix{netip.MustParsePrefix("127.0.0.3/32")}
	for name, tt := range map[string]struct {
		order                       lease.Order
		closesCaller, closesStandby bool
	}{
		"a switch":                  {order: lease.Order{Evict: lease.EvictForSwitch, Spared: known}, closesCaller: true},
		"the standby is behind NAT": {order: lease.Order{Evict: lease.EvictForSwitch, Spared: unknown}},
		"its address is ignored":    {order: lease.Order{Evict: lease.EvictForSwitch, Ignored: ignored}, closesCaller: true},
		"a deposed primary":         {order: lease.Order{Evict: lease.EvictDeposed}, closesCaller: true, closesStandby: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServer(t).start(lease.Order{})
			caller, standby := s.dial(2, net.Dialer{}), s.dial(3, net.Dialer{})
			must.OK(t, call(caller, "0"))
			tt.order.Share = locality.Unit
			s.order(tt.order)
			s.await("the closing", func(e *arrivalspb.Endpoint) bool { return e.Closing && (e.CannotClose == "") == tt.closesCaller })
			if err := call(caller, "0"); (err != nil) != tt.closesCaller {
				t.Errorf("the caller got %v", err)
			}
			if err := call(standby, "0"); (err != nil) != tt.closesStandby {
				t.Errorf("the standby got %v", err)
			}
			if tt.order.Evict == lease.EvictForSwitch { // the operator's command may connect now
				must.OK(t, call(s.dial(2, net.Dialer{}), "300ms"))
			}
		})
	}
}
