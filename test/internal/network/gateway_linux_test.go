//go:build e2e

package network

import (
	"fmt"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestAGatewayKeepsItsHardwareAddressWhenHostsCome(t *testing.T) {
	n := Need(t, 1, "west")
	r, err := n.region("west")
	if err != nil {
		t.Fatal(err)
	}
	hardware := func() (address string) {
		err := r.ns.do(func() error {
			bridge, err := netlink.LinkByName(bridgeName)
			if err == nil {
				address = bridge.Attrs().HardwareAddr.String()
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return address
	}
	before := hardware()
	for i := range 8 {
		if _, err := n.Host("west", fmt.Sprint("h", i)); err != nil {
			t.Fatal(err)
		}
		if now := hardware(); now != before {
			t.Fatalf("after %d hosts it is %s instead of %s: the hosts before them send to nobody until they ask again", i+1, now, before)
		}
	}
}
