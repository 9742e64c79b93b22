package localcatalog

import (
	"testing"
	"time"

	"github.com/federator/federator/dataplane/sidecar"
)

func TestSidecarsElsewhereGetMTLSAtTheirAddressesUntilLongAfterTheyLeave(t *testing.T) {
	w, machine := newWorld(), federatedEndpoint("172.16.0.1", "db")
	machine.Origin = "machine"
	w.federate(exported("west-2", "shop/web", false, federatedEndpoint("10.2.0.1", "web")), exported(cluster, "shop/db", false, machine))
	for range 2 {
		expect(t, w.call("10.2.0.1:80", "shop"), "direct [shop/web]")
		expect(t, w.call("172.16.0.1:80", "shop"), "direct [shop/db]")
		expect(t, w.call("172.16.0.1:22", "shop"), "outside")
		expect(t, w.Ranges(), "[10.2.0.0/24 172.16.0.1/32]")
		w.federate()
	}
	w.update(func() { w.peers.Expire(time.Now().Add(sidecar.RememberPeersFor)) })
	expect(t, w.call("10.2.0.1:80", "shop"), "outside")
	expect(t, w.Ranges(), "[]")

	w.federate(exported("west-2", "shop/db", true, machine))
	expect(t, w.call("172.16.0.1:80", "shop"), "direct [shop/db]")
	expect(t, w.call("172.16.0.1:22", "shop"), "direct []")
}
