package diagnose

import (
	"net/netip"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/wiring/policycheck"
	"github.com/federator/federator/peering/pb"
)

func securedService(v *View, name string) *catalog.Service {
	ports := []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}}
	set := &catalog.EndpointSet{Ports: ports, Identities: []string{"shop/" + name}, Endpoints: []catalog.Endpoint{{ID: "a", Address: netip.MustParseAddr("10.7.0.1")}}}
	set.SetKey = catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "shop", Name: name}}
	s := &catalog.Service{Name: set.Service, Ports: ports, Backends: []catalog.Backend{{Region: "us-west", Set: set, Health: []catalog.Health{catalog.Healthy}}}}
	v.Services, v.Conditions.MTLS = append(v.Services, s), map[string]*catalog.MTLS{s.Name.String(): {}}
	return s
}

func withAccessPolicy(v *View, spec string) {
	v.Conditions.Access = access.NewSet([]*access.Object{access.Decode(traffic.Origin{Kind: access.AccessPolicy, Namespace: "shop", Name: "p"}, []byte(spec))})
}

func withGuardedService(v *View, servers ...*pb.XDSClient) {
	securedService(v, "guarded")
	withAccessPolicy(v, `{"targetRefs": [{"kind": "Service", "name": "guarded"}], "defaultDeny": true}`)
	snapshotOf[*policycheck.Ports](v).Replicas = []*pb.XDSServer{{Clients: servers}}
}

func withCanary(v *View) {
	parent := securedService(v, "guarded")
	canary := *parent
	canary.Name.Name = "canary"
	backend := traffic.Backend{Service: traffic.Name(canary.Name), Port: 80}
	parent.Traffic = &traffic.Config{Splits: []traffic.Split{{Port: 80, Backends: []traffic.Backend{backend}}}}
	parent.Versions = map[traffic.Target]*catalog.Service{backend.Target(): &canary}
}

func withDryRunCaller(v *View, caller access.Caller) {
	s := securedService(v, "guarded")
	withAccessPolicy(v, `{"dryRun": true, "allow": [{"callers": ["shop/web"], "paths": ["/api"]}]}`)
	v.TrustDomain, s.Backends[0].Set.Identities = "acme.example", []string{"shop/guarded"}
	snapshotOf[*policycheck.Ports](v).Calls = []Call{{Caller: caller.ID(v.TrustDomain), Service: s.Name, Cluster: "west-1"}}
}

var _ = provoke(
	problemCase{"a governed server does not use xDS", func(v *View) { withGuardedService(v) }, "warning access-not-enforced service shop/guarded", "10.7.0.1:80"},
	problemCase{"a governed server listens on all addresses", func(v *View) {
		withGuardedService(v, &pb.XDSClient{Address: "10.7.0.1:51000", Targets: []*pb.XDSTarget{{Name: "[::]:80", Role: "server"}}})
	}, "", ""},
	problemCase{"a backend lacks its parent's mTLS", withCanary, "warning mtls-backend-direct-calls service shop/canary, a backend of shop/guarded", "federator mtls require shop/canary"},
	problemCase{"a backend denies everyone", func(v *View) {
		withCanary(v)
		v.Conditions.MTLS["shop/canary"] = &catalog.MTLS{}
		withAccessPolicy(v, `{"defaultDeny": true}`)
	}, "error access-backend-denies service shop/canary, a backend of shop/guarded", "targetRefs"},
	problemCase{"a backend is in another namespace", func(v *View) {
		withCanary(v)
		withAccessPolicy(v, `{"targetRefs": [{"kind": "Service", "name": "guarded"}], "defaultDeny": true}`)
		server := &pb.XDSClient{Address: "10.7.0.1:51000", Targets: []*pb.XDSTarget{{Name: "[::]:80", Role: "server"}}}
		snapshotOf[*policycheck.Ports](v).Replicas = []*pb.XDSServer{{Clients: []*pb.XDSClient{server}}}
		for _, backend := range v.Services[len(v.Services)-1].Versions {
			backend.Name.Namespace = "other"
		}
	}, "warning access-foreign-backend service other/canary, a backend of shop/guarded", "owners of namespace other"},
	problemCase{"a dry run would deny a caller", func(v *View) { withDryRunCaller(v, "shop/batch") }, "warning access-dry-run caller spiffe://acme.example/ns/shop/sa/batch of shop/guarded", "port 80"},
	problemCase{"a dry run allows a caller some requests", func(v *View) { withDryRunCaller(v, "shop/web") }, "", ""},
)

var _ = provoke(problemCase{"an mTLS port accepts plaintext", func(v *View) {
	port := policycheck.ClusterPort{Set: set("us-west-0", "file", "checkout").SetKey, Port: 80}
	snapshotOf[*policycheck.Ports](v).Handshakes = []policycheck.Handshake{
		{ClusterPort: port, Address: netip.MustParseAddrPort("10.1.0.1:8080"), Answer: policycheck.Plaintext},
		{ClusterPort: port, Address: netip.MustParseAddrPort("10.1.0.2:8443"), Answer: policycheck.AsksForCertificate},
	}
}, "error mtls-not-enforced port 80 of service shop/checkout in cluster us-west-0", "targetPort"})
