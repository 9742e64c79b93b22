package diagnose

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/defaults"
	"github.com/federator/federator/internal/wiring/policycheck"
	"github.com/federator/federator/peering/pb"
)

const strictFederation = `{"mtls": {"mode": "Strict"}}`

func withDefault(v *View, spec string) {
	v.Conditions.Defaults = defaults.NewSet([]*defaults.Object{defaults.Decode("federationpolicy", "all", []byte(spec))})
}

// withAnonymousService adds a service whose server has neither a sidecar nor an identity.
func withAnonymousService(v *View, spec string, servers ...*pb.XDSClient) {
	securedService(v, "legacy").Backends[0].Set.Identities = nil
	v.Conditions.MTLS = nil
	withDefault(v, spec)
	snapshotOf[*policycheck.Ports](v).Replicas = []*pb.XDSServer{{Clients: servers}}
}

func withGatewayOfLegacy(v *View) {
	withAnonymousService(v, strictFederation)
	v.Objects = append(v.Objects, &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: "egressgateway", Name: "exit"},
		Spec:      []byte(`{"service": "shop/legacy", "namespaces": ["*"], "regions": [{"name": "us-west", "exitAddresses": ["203.0.113.7"]}]}`),
	})
}

var _ = provoke(
	problemCase{"a default is unreadable", func(v *View) { withDefault(v, `{"traffic": {"later": 1}}`) },
		"error default-invalid federationpolicy/all", "later"},
	problemCase{"a default misspells a region", func(v *View) { withDefault(v, `{"regions": ["us-wset"], "telemetry": {}}`) },
		"warning default-ineffective federationpolicy/all", "us-wset"},
	problemCase{"a server cannot be strict", func(v *View) { withAnonymousService(v, strictFederation) },
		"warning mtls-not-enforced service shop/legacy", "10.7.0.1:80"},
	problemCase{"an egress gateway names that service by mistake", withGatewayOfLegacy,
		"warning mtls-not-enforced service shop/legacy", "10.7.0.1:80"},
	problemCase{"that server is an egress gateway", func(v *View) {
		withGatewayOfLegacy(v)
		for _, s := range v.Services {
			if s.Name.Name == "legacy" {
				s.Ports = []catalog.Port{{Name: s.Ports[0].Name, Number: 7441, Protocol: catalog.TCP}}
			}
		}
	}, "", ""},
	problemCase{"that server is exempt", func(v *View) {
		withAnonymousService(v, `{"mtls": {"mode": "Strict", "exempt": [{"service": "shop/legacy"}]}}`)
	}, "", ""},
	problemCase{"a strict xDS server has no declared identity", func(v *View) {
		server := &pb.XDSClient{Address: "10.7.0.1:51000", Targets: []*pb.XDSTarget{{Name: "[::]:80", Role: "server"}}}
		withAnonymousService(v, strictFederation, server)
	}, "error mtls-identities-missing service shop/legacy", "identities"},
	problemCase{"a replica of another region ignores a default", func(v *View) {
		v.Objects = append(v.Objects, &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: "federationpolicy", Name: "all"}})
		v.member("eu-central-0").Replica.MaxProtocol = defaults.Protocol - 1
	}, "error route-old-replica replica eu-central/eu-central-0", "federationpolicy/all"},
)
