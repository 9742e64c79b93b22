package translate_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/mesh/machinecatalog"
	"github.com/federator/federator/mesh/sidecarxds"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

const machineSidecar = "machine"

// translateForMachine has a view without Kubernetes.
func (c *goldenCase) translateForMachine(t *testing.T) result {
	federated := c.catalog(t)
	view := ir.NewView(federated, xdsserver.TrustDomain)
	view.External = external.NewDirectory(federated, "clusterset.local", nil, nil) // it does not run
	view.Take(catalog.Changes{All: true}, time.Now())

	own, err := catalog.ParseServiceName(c.Identity)
	must.OK(t, err)
	node := sidecar.Node{
		Pod: "host", Addresses: []netip.Addr{netip.MustParseAddr("10.1.0.11")}, Secrets: xdsenvoy.DefaultSVID,
		Machine: &sidecar.Machine{Service: own.Name, Ports: federated.Service(own).Ports, OutboundPort: 27482, InboundPort: 27450, Key: 1},
	}
	must.OK(t, node.Validate())
	machines, dials := machinecatalog.New(federated), slices.Clone(c.Dials)
	for _, s := range federated.Services() {
		address, _ := machines.Resolve(s.Name, node.Machine.Key)
		dials = append(dials, netip.AddrPortFrom(address, s.Ports[0].Number))
	}
	lookup := machines.Machine(node.Machine, own.Namespace, own.Name)
	r := c.buildSidecar(t, view, sidecarxds.NewMachine(&node, own.Namespace, xdsserver.Region+"-1", lookup), dials)
	const dir = xdsenvoy.DefaultSVID
	r.printed = r.bootstrap.MachineSidecar(node, dir+"/admin.sock", dir+"/replicas.sock", netip.MustParseAddrPort("127.0.0.1:9102"))
	return r
}
