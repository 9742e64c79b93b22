package diagnose

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/ca/federatedbundles"
	"github.com/federator/federator/federation/internal/ca/rotation"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/spiffe/bundle"
	"github.com/federator/federator/peering/pb"
)

var _ = provoke(slices.Concat(localTroubles(), rotationTroubles(), trustTroubles(), addressTroubles(), exportTroubles(), drillTroubles())...)

func localTroubles() []problemCase {
	source := func(s Source) func(*View) { return func(v *View) { v.Sources = []Source{s} } }
	stale := Source{Origin: "file", Networks: true}
	stale.Difference.Withdrawn = []string{"shop/cart"}
	panicking := func(since time.Duration, health ...catalog.Health) func(*View) {
		return func(v *View) {
			v.Panics = []Panic{{Service: serviceOf("db", health...), Since: noon.Add(-since)}}
		}
	}
	return []problemCase{
		{"a replica's address is not reached", func(v *View) {
			v.Unreached = []Unreached{{Replica: "us-west-0", By: "us-west-1", Address: "10.0.0.1:7443", Error: "no route to host"}}
		}, "warning address-unreached replica us-west-0", "no route to host"},
		{"UDP is blocked", func(v *View) { v.member("eu-central-0").LostThere = true }, "warning udp-blocked replica us-west-0", "eu-central/eu-central-0"},
		{"a Kubernetes permission is missing", func(v *View) { v.MissingRights = []MissingRight{{Right: "list nodes", Role: "ClusterRole federator"}} },
			"error kubernetes-rights list nodes", "ClusterRole federator"},
		{"the bundle endpoint cannot listen", func(v *View) { snapshotOf[*federatedbundles.Snapshot](v).EndpointFault = errors.New("address in use") }, "warning bundle-endpoint region us-west", "address in use"},
		{"an xDS client rejects its configuration", func(v *View) {
			v.xds().XDS = &pb.XDSServer{Clients: []*pb.XDSClient{{Id: "a/1", Identity: "ID", Address: "AT", Subscriptions: []*pb.XDSSubscription{{Refused: []string{"x"}, Reason: "unknown field"}}}}}
		}, "error xds-refused xDS client a/1 (ID at AT)", "unknown field"},
		{"an xDS client lacks subscriptions", withSubscription("stalled"), "error xds-stalled xDS client a/1 (ID at AT)", "several entries in xds_servers"},
		{"an Envoy is newer than the tested one", func(v *View) {
			v.xds().XDS = &pb.XDSServer{Clients: []*pb.XDSClient{{UserAgent: "envoy 1.99.0"}}}
		}, "warning envoy-untested Envoys of replica a", "envoy 1.99.0"},
		{"an xDS client knows more than the replica", withSubscription("kept"), "warning xds-kept xDS client a/1 (ID at AT)", "CDS x"},
		{"a workload's certificate is rejected", func(v *View) {
			v.xds().XDS = &pb.XDSServer{Rejections: []*pb.XDSRejection{{Identity: "ID", Address: "AT", Reason: "it is revoked"}}}
		}, "error xds-certificate-rejected workload ID at AT", "it is revoked"},
		{"an unknown region sends reports", func(v *View) { v.Strangers = []string{"new"} }, "error region-unregistered region new", "backup"},
		{"the registry lacks a trusted region", func(v *View) {
			for _, r := range v.Regions {
				r.Record = &catalog.Region{Name: r.Name, Epoch: r.Version.Epoch}
				r.Authority = r.Own
			}
			v.Trust.Intermediates = append(v.Trust.Intermediates, identity.ListedIntermediate{Region: "new"})
		}, "error region-unregistered region new", "backup"},
		{"a services file is broken on one replica", source(Source{Origin: "file", Fault: "line 3: bad"}), "error source services file of replica us-west-0", "line 3: bad"},
		{"one replica cannot reach its API server", source(Source{Origin: "kube", Fault: "timeout"}), "error source Kubernetes exports as read by replica us-west-0", "timeout"},
		{"a services file differs", source(stale), "warning services-file-differs services file of replica us-west-0", "it withdraws shop/cart; changes the client networks"},
		{"a services file is missing", source(Source{Origin: "file", Missing: true}), "warning services-file-differs services file of replica us-west-0", "--services FILE"},
		{"only the primary passes its check", panicking(time.Minute, catalog.Healthy, catalog.Unhealthy, catalog.Unhealthy), "warning service-in-panic service shop/db", "panicThresholdPercent: 0"},
		{"a short panic is normal", panicking(time.Second, catalog.Healthy, catalog.Unhealthy, catalog.Unhealthy), "", ""},
		{"a panic without a healthy endpoint has another code", panicking(time.Minute, catalog.Unhealthy), "", ""},
	}
}

func rotationTroubles() []problemCase {
	wait := func(why rotation.Why) []*pb.RotationWait {
		return []*pb.RotationWait{{Level: string(rotation.Root), Region: "eu-central", Why: string(why), Text: "the reason"}}
	}
	progress := func(p *pb.RotationProgress) func(*View) {
		return func(v *View) { v.rotations().CA = &pb.CAStatusResponse{AuthorityRegion: "us-west", Progress: p} }
	}
	return []problemCase{
		{"the root's key is missing", func(v *View) { v.rotations().Fault = errors.New("restore a newer backup") }, "error root-missing region us-west", "newer backup"},
		{"rotations are paused", func(v *View) { v.rotations().CA = &pb.CAStatusResponse{Paused: true} }, "info rotation-paused rotations", "federator ca resume"},
		{"a rotation waits for a region", progress(&pb.RotationProgress{Waits: wait(rotation.Silent)}), "warning rotation-waits region eu-central", "--without eu-central"},
		{"the next root is not signed", progress(&pb.RotationProgress{Waits: wait(rotation.Unsigned)}), "warning root-unsigned root", "federator ca csr"},
		{"the upstream CA has unusable name constraints", func(v *View) {
			v.rotations().CA = &pb.CAStatusResponse{AuthorityRegion: "us-west", Keys: []*pb.CAKey{{Phase: string(rotation.Active), UpstreamWarning: "the reason"}}}
		}, "warning root-constraints root", "the reason"},
		{"a tainted CA is in use", progress(&pb.RotationProgress{Affected: wait("")}), "warning tainted-in-use region eu-central", "the reason"},
		{"a tainted root is pinned", progress(&pb.RotationProgress{Affected: wait(rotation.OldPin)}), "warning old-pin region eu-central", "federator svid trust"},
	}
}

func trustTroubles() []problemCase {
	trusts := func(own []string, eu catalog.RegionTrust) func(*View) {
		return func(v *View) {
			v.KnownRegions = []string{"asia-east", "eu-central", "us-west"}
			v.RegionTrust = map[string]catalog.RegionTrust{"us-west": {Regions: own}, "eu-central": eu}
		}
	}
	return []problemCase{
		{"a trusted region trusts more", trusts([]string{"eu-central"}, catalog.RegionTrust{All: true}), "warning trust-wider region eu-central", "asia-east"},
		{"a removed region is trusted", trusts([]string{"gone"}, catalog.RegionTrust{}), "warning trust-removed region us-west", "gone"},
		{"an object is not signed", func(v *View) {
			v.UnsignedCopies = []catalog.Copy{{Holder: "eu-central", Object: object(catalog.KindPolicy, "default", catalog.Policy{})}}
		}, "warning object-unsigned region eu-central", "policy/default"},
		{"a foreign bundle cannot be fetched", func(v *View) {
			partner := object(bundle.KindTrustDomain, "other.example", bundle.Partner{Endpoint: bundle.Endpoint{URL: "https://other.example"}, Bundle: bundleFrom(noon)})
			v.KnownRegions = []string{"us-west"}
			v.Objects = []*catalog.Object{partner, object(bundle.KindFetched, "other.example@us-west", bundle.Fetched{For: partner.Version, Error: "status 502", Since: noon})}
		}, "warning bundle-stale trust domain other.example", "status 502"},
		{"a foreign bundle has expired", func(v *View) {
			v.Objects = []*catalog.Object{object(bundle.KindTrustDomain, "other.example", bundle.Partner{Bundle: bundleFrom(noon.AddDate(-25, 0, 0))})}
		}, "error bundle-expires trust domain other.example", "--bundle FILE"},
	}
}

// bundleFrom is a bundle whose root was created at the given time.
func bundleFrom(created time.Time) (b bundle.Bundle) {
	root, err := identity.NewRoot("other.example", created)
	if err != nil {
		panic(err)
	}
	b.Roots = append(b.Roots, root.Certificate)
	return b
}

func addressTroubles() []problemCase {
	exported := func(parts ...string) func(*View) {
		return func(v *View) {
			s := &catalog.Service{Name: catalog.ServiceName{Namespace: "shop", Name: "cart"}}
			for _, text := range parts {
				b := part(text)
				b.Health = slices.Repeat([]catalog.Health{catalog.Healthy}, len(b.Set.Endpoints))
				s.Backends = append(s.Backends, b)
			}
			v.Services = []*catalog.Service{s}
		}
	}
	return []problemCase{
		{"an endpoint is at loopback", exported("us/a file 80 127.0.0.1"), "warning endpoint-local service shop/cart in cluster a", "127.0.0.1"},
		{"two clusters export one endpoint", exported("us/a file 80 10.1.0.1 10.1.0.2", "eu/b file 80 10.1.0.1 10.2.0.2"), "warning endpoint-claimed-twice service shop/cart", "10.1.0.1"},
		{"two regions have one services file", exported("us/a file 80 10.1.0.1", "eu/b file 80 10.1.0.1"), "warning same-services-file clusters a of us and b of eu", "the same"},
		{"two clusters have one client network", func(v *View) {
			exported("us/a file 80 10.1.0.1", "eu/b file 80 10.2.0.1")(v)
			network := []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.1.0.0/16")}}
			v.Clusters = []ClusterView{{Cluster: catalog.Cluster{Name: "a", Prefixes: network}, Region: "us"}, {Cluster: catalog.Cluster{Name: "b", Prefixes: network}, Region: "eu"}}
		}, "warning client-network-claimed-twice clients in 10.1.0.0/16", "a of us and b of eu"},
	}
}

func exportTroubles() []problemCase {
	rule := func(v *View, name, cluster string, services ...string) {
		v.Objects = append(v.Objects, object(catalog.KindExportRule, name, catalog.ExportRule{Services: services, Clusters: []string{cluster}}))
	}
	return []problemCase{
		{"an export is refused", func(v *View) {
			v.policies().Refusals = []catalog.Refusal{{Region: "us-west", SetKey: set("us-west-0", "file", "pay").SetKey, Rules: []string{"payments"}}}
		}, "warning export-refused service shop/pay in cluster us-west-0 of us-west", "export rule payments"},
		{"an export rule is of a newer release", func(v *View) { rule(v, "newer", "label:x", "a/b") }, "error export-rule-unreadable export rule newer", "not enforced"},
		{"an export rule names an unknown cluster", func(v *View) { rule(v, "mars", "mars-1", "a/b") }, "warning export-rule-unknown export rule mars", "mars-1"},
		{"there are too many export rules", func(v *View) {
			v.KnownRegions = []string{"us-west"}
			var services []string
			for i := range catalog.MaxRulePatterns {
				services = append(services, fmt.Sprintf("x%d/y", i))
			}
			for i := range catalog.MaxExportPatterns/catalog.MaxRulePatterns - 1 {
				rule(v, fmt.Sprint("a", i), "region:us-west", services...)
			}
			rule(v, "last", "region:us-west", services...)
		}, "error export-rule-beyond export rule last", "not enforced"},
		{"a service that requires mTLS has no identity", func(v *View) { v.Conditions.MTLS = map[string]*catalog.MTLS{"shop/checkout": {}} },
			"error mtls-not-offered service shop/checkout in cluster us-west-0", "requires mTLS"},
		{"an mTLS policy applies to the servers of another service", func(v *View) {
			v.TrustDomain, v.Conditions.MTLS = domain, map[string]*catalog.MTLS{"shop/pay": {}}
			v.Services = []*catalog.Service{serviceOf("cart", catalog.Healthy), serviceOf("pay", catalog.Healthy)}
			for _, s := range v.Services {
				s.Backends[0].Set.Identities = []string{"shop/default"}
			}
		}, "error mtls-shared-servers port 80 of service shop/cart", "the policy of shop/pay"},
	}
}

func drillTroubles() []problemCase {
	drill := catalog.Drill{ID: "d1", Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Region: "us-west"}, State: catalog.DrillRunning, Begun: noon}
	return []problemCase{
		{"a drill runs", func(v *View) { v.drills().Drills = []catalog.DrillView{{Drill: drill}} }, "info drill-running drill d1", "federator drill stop d1"},
		{"a drill would leave a service without endpoints", func(v *View) {
			v.drills().Drills = []catalog.DrillView{{Drill: drill}}
			v.Conditions.Drills = []catalog.DrillInForce{{ID: "d1", Scope: drill.Scope, Share: 1_000_000, Begun: noon}}
		}, "warning drill-set-aside drill d1; info drill-running drill d1", "shop/checkout"},
		{"a drill was aborted", func(v *View) {
			v.drills().Drills = []catalog.DrillView{{Drill: drill, End: &catalog.DrillEnd{At: noon, Outcome: catalog.OutcomeAborted, Reason: "an alarm fired"}}}
		}, "warning drill-aborted drill d1", "an alarm fired"},
		{"a policy names a missing gate", func(v *View) {
			v.Conditions.Policies["default"] = catalog.Policy{Safety: &catalog.Safety{Gates: []string{"dba"}}}
		}, "warning gate-missing gate dba", "a DrillGate named dba"},
		{"a schedule names an unknown region", func(v *View) {
			v.Objects = []*catalog.Object{object(catalog.KindSchedule, "nightly", catalog.Schedule{Region: "mars", At: []string{"03:00"}, Kind: drill.Kind, Scope: drill.Scope})}
		}, "warning schedule-cannot-run schedule nightly", "region mars"},
	}
}

func withSubscription(state string) func(*View) {
	return func(v *View) {
		subscription := &pb.XDSSubscription{Type: "LDS", State: state, Affected: []string{"CDS x"}}
		v.xds().XDS = &pb.XDSServer{Clients: []*pb.XDSClient{{Id: "a/1", Identity: "ID", Address: "AT", Subscriptions: []*pb.XDSSubscription{subscription}}}}
	}
}
