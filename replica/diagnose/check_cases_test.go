package diagnose

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/objects"
	"github.com/federator/federator/federation/publisher"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds/bundle"
)

var _ = registerCases(slices.Concat(localCases(), rotationCases(), trustCases(), addressCases(), exportCases(), drillCases())...)

// localCases are mostly faults that only the affected replica can see, such as those of its sources and its xDS clients.
func localCases() []problemCase {
	source := func(s publisher.SourceStatus) func(*View) {
		return func(v *View) { v.Sources = []publisher.SourceStatus{s} }
	}
	stale := publisher.SourceStatus{Origin: "file", Networks: true}
	stale.Difference.Withdrawn = []string{"shop/cart"}
	panicking := func(since time.Duration, health ...catalog.Health) func(*View) {
		return func(v *View) {
			v.Panics = []Panic{{Service: serviceOf("db", health...), Since: noon.Add(-since)}}
		}
	}
	return []problemCase{{
		name: "a replica's address is not reached",
		setup: func(v *View) {
			v.Unreached = []Unreached{{Replica: "us-west-0", By: "us-west-1", Address: "10.0.0.1:7443", Error: "no route to host"}}
		},
		want:     []finding{{Severity: "warning", Code: "address-unreached", Subject: "replica us-west-0"}},
		wantText: "no route to host",
	}, {
		name:     "UDP is blocked",
		setup:    func(v *View) { v.member("eu-central-0").LostThere = true },
		want:     []finding{{Severity: "warning", Code: "udp-blocked", Subject: "replica us-west-0"}},
		wantText: "eu-central/eu-central-0",
	}, {
		name:     "a Kubernetes permission is missing",
		setup:    func(v *View) { v.MissingRights = []MissingRight{{Right: "list nodes", Role: "ClusterRole federator"}} },
		want:     []finding{{Severity: "error", Code: "kubernetes-rights", Subject: "list nodes"}},
		wantText: "ClusterRole federator",
	}, {
		name:     "the bundle endpoint cannot listen",
		setup:    func(v *View) { snapshotOf[*federatedbundles.Snapshot](v).EndpointFault = errors.New("address in use") },
		want:     []finding{{Severity: "warning", Code: "bundle-endpoint", Subject: "region us-west"}},
		wantText: "address in use",
	}, {
		name: "an xDS client rejects its configuration",
		setup: func(v *View) {
			v.xds().XDS = &pb.XDSServer{
				Clients: []*pb.XDSClient{{
					Id:            "a/1",
					Identity:      "ID",
					Address:       "AT",
					Subscriptions: []*pb.XDSSubscription{{Refused: []string{"x"}, Reason: "unknown field"}},
				}},
			}
		},
		want:     []finding{{Severity: "error", Code: "xds-refused", Subject: "xDS client a/1 (ID at AT)"}},
		wantText: "unknown field",
	}, {
		name:     "an xDS client lacks subscriptions",
		setup:    withSubscription("stalled"),
		want:     []finding{{Severity: "error", Code: "xds-stalled", Subject: "xDS client a/1 (ID at AT)"}},
		wantText: "several entries in xds_servers",
	}, {
		name: "an Envoy is newer than the tested one",
		setup: func(v *View) {
			v.xds().XDS = &pb.XDSServer{Clients: []*pb.XDSClient{{UserAgent: "envoy 1.99.0"}}}
		},
		want:     []finding{{Severity: "warning", Code: "envoy-untested", Subject: "Envoys of replica us-west-0"}},
		wantText: "envoy 1.99.0",
	}, {
		name: "an Envoy is older than the required one",
		setup: func(v *View) {
			v.xds().XDS = &pb.XDSServer{Clients: []*pb.XDSClient{{UserAgent: "envoy 1.39.3"}}}
		},
		want:     []finding{{Severity: "warning", Code: "envoy-too-old", Subject: "Envoys of replica us-west-0"}},
		wantText: "envoy 1.39.3",
	}, {
		name:     "an xDS client knows more than the replica",
		setup:    withSubscription("kept"),
		want:     []finding{{Severity: "warning", Code: "xds-kept", Subject: "xDS client a/1 (ID at AT)"}},
		wantText: "CDS x",
	}, {
		name: "a workload's certificate is rejected",
		setup: func(v *View) {
			v.xds().XDS = &pb.XDSServer{Rejections: []*pb.XDSRejection{{Identity: "ID", Address: "AT", Reason: "it is revoked"}}}
		},
		want:     []finding{{Severity: "error", Code: "xds-certificate-rejected", Subject: "workload ID at AT"}},
		wantText: "it is revoked",
	}, {
		name:     "an unknown region sends reports",
		setup:    func(v *View) { v.UnregisteredRegions = []string{"new"} },
		want:     []finding{{Severity: "error", Code: "region-unregistered", Subject: "region new"}},
		wantText: "backup",
	}, {
		name: "the registry lacks a trusted region",
		setup: func(v *View) {
			for _, r := range v.Regions {
				r.Record = &catalog.Region{Name: r.Name, Epoch: r.Version.Epoch}
				r.Authority = r.Own
			}
			v.Trust.Intermediates = append(v.Trust.Intermediates, identity.ListedIntermediate{Region: "new"})
		},
		want:     []finding{{Severity: "error", Code: "region-unregistered", Subject: "region new"}},
		wantText: "backup",
	}, {
		name:     "a services file is broken on one replica",
		setup:    source(publisher.SourceStatus{Origin: "file", Fault: "line 3: bad"}),
		want:     []finding{{Severity: "error", Code: "source", Subject: "services file of replica us-west-0"}},
		wantText: "line 3: bad",
	}, {
		name:     "one replica cannot reach its API server",
		setup:    source(publisher.SourceStatus{Origin: "kube", Fault: "timeout"}),
		want:     []finding{{Severity: "error", Code: "source", Subject: "Kubernetes exports as read by replica us-west-0"}},
		wantText: "timeout",
	}, {
		name:     "a services file differs",
		setup:    source(stale),
		want:     []finding{{Severity: "warning", Code: "services-file-differs", Subject: "services file of replica us-west-0"}},
		wantText: "it withdraws shop/cart; changes the client networks",
	}, {
		name:     "a services file is missing",
		setup:    source(publisher.SourceStatus{Origin: "file", Missing: true}),
		want:     []finding{{Severity: "warning", Code: "services-file-differs", Subject: "services file of replica us-west-0"}},
		wantText: "--services FILE",
	}, {
		name:     "only the primary passes its check",
		setup:    panicking(time.Minute, catalog.Healthy, catalog.Unhealthy, catalog.Unhealthy),
		want:     []finding{{Severity: "warning", Code: "service-in-panic", Subject: "service shop/db"}},
		wantText: "remove panicThresholdPercent",
	}, {
		name:  "a short panic is normal",
		setup: panicking(time.Second, catalog.Healthy, catalog.Unhealthy, catalog.Unhealthy),
	}, {
		name:  "a panic without a healthy endpoint has another code",
		setup: panicking(time.Minute, catalog.Unhealthy),
	}}
}

func rotationCases() []problemCase {
	wait := func(why rotation.Why) []*pb.RotationWait {
		return []*pb.RotationWait{{Level: string(rotation.Root), Region: "eu-central", Why: string(why), Text: "the reason"}}
	}
	progress := func(p *pb.RotationProgress) func(*View) {
		return func(v *View) { v.rotations().CA = &pb.CAStatusResponse{AuthorityRegion: "us-west", Progress: p} }
	}
	return []problemCase{{
		name:     "the root's key is missing",
		setup:    func(v *View) { v.rotations().Fault = errors.New("restore a newer backup") },
		want:     []finding{{Severity: "error", Code: "root-missing", Subject: "region us-west"}},
		wantText: "newer backup",
	}, {
		name:       "rotations are paused",
		setup:      func(v *View) { v.certificates().CA = &pb.CAStatusResponse{Paused: true} },
		wantStatus: "federator ca resume",
	}, {
		name:     "a rotation waits for a region",
		setup:    progress(&pb.RotationProgress{Waits: wait(rotation.Unheard)}),
		want:     []finding{{Severity: "warning", Code: "rotation-waits", Subject: "region eu-central"}},
		wantText: "--without eu-central",
	}, {
		name:     "the next root is not signed",
		setup:    progress(&pb.RotationProgress{Waits: wait(rotation.Unsigned)}),
		want:     []finding{{Severity: "warning", Code: "root-unsigned", Subject: "root"}},
		wantText: "federator ca csr",
	}, {
		name: "the upstream CA has unusable name constraints",
		setup: func(v *View) {
			v.rotations().CA = &pb.CAStatusResponse{
				AuthorityRegion: "us-west",
				Keys:            []*pb.CAKey{{Phase: string(rotation.Active), UpstreamWarning: "the reason"}},
			}
		},
		want:     []finding{{Severity: "warning", Code: "root-constraints", Subject: "root"}},
		wantText: "the reason",
	}, {
		name:     "a tainted CA is in use",
		setup:    progress(&pb.RotationProgress{Affected: wait("")}),
		want:     []finding{{Severity: "warning", Code: "tainted-in-use", Subject: "region eu-central"}},
		wantText: "the reason",
	}, {
		name:     "a tainted root is pinned",
		setup:    progress(&pb.RotationProgress{Affected: wait(rotation.OldPin)}),
		want:     []finding{{Severity: "warning", Code: "old-pin", Subject: "region eu-central"}},
		wantText: "federator svid trust",
	}}
}

func trustCases() []problemCase {
	trusts := func(own []string, eu catalog.RegionTrust) func(*View) {
		return func(v *View) {
			v.KnownRegions = []string{"asia-east", "eu-central", "us-west"}
			v.RegionTrust = map[string]catalog.RegionTrust{"us-west": {Regions: own}, "eu-central": eu}
		}
	}
	return []problemCase{{
		name:     "a trusted region trusts more",
		setup:    trusts([]string{"eu-central"}, catalog.RegionTrust{All: true}),
		want:     []finding{{Severity: "warning", Code: "trust-wider", Subject: "region eu-central"}},
		wantText: "asia-east",
	}, {
		name: "the authority region was set to trust all regions",
		setup: func(v *View) {
			for _, r := range v.Regions {
				r.Authority = r.Own
			}
			v.RegionTrust = map[string]catalog.RegionTrust{"us-west": {All: true}}
		},
		want:     []finding{{Severity: "warning", Code: "root-open", Subject: "region us-west"}},
		wantText: "federator region trust set",
	}, {
		name:     "a removed region is trusted",
		setup:    trusts([]string{"gone"}, catalog.RegionTrust{}),
		want:     []finding{{Severity: "warning", Code: "trust-removed", Subject: "region us-west"}},
		wantText: "gone",
	}, {
		name: "an object is not signed",
		setup: func(v *View) {
			v.UnsignedCopies = []catalog.Copy{{Holder: "eu-central", Object: object(catalog.KindPolicy, "default", catalog.Policy{})}}
		},
		want:     []finding{{Severity: "warning", Code: "object-unsigned", Subject: "region eu-central"}},
		wantText: "policy/default",
	}, {
		name: "only an old backup has an object",
		setup: func(v *View) {
			lost := state.Overwritten{Object: *object(catalog.KindPolicy, "default", catalog.Policy{}), At: noon}
			v.Features = append(v.Features, objects.Snapshot{Undecided: []state.Overwritten{lost}})
		},
		want:     []finding{{Severity: "warning", Code: "objects-undecided", Subject: "region us-west"}},
		wantText: "policy/default",
	}, {
		name: "the region lacks an object in its name",
		setup: func(v *View) {
			v.Features = append(v.Features, objects.Snapshot{Disowned: []catalog.ObjectKey{{Kind: catalog.KindPolicy, Name: "default"}}})
		},
		want:     []finding{{Severity: "warning", Code: "objects-disowned", Subject: "region us-west"}},
		wantText: "policy/default",
	}, {
		name: "a foreign bundle cannot be fetched",
		setup: func(v *View) {
			partner := object(bundle.KindTrustDomain, "other.example", bundle.Partner{
				AllByChoice: true,
				Endpoint:    bundle.Endpoint{URL: "https://other.example"},
				Bundle:      bundleFrom(noon),
			})
			v.KnownRegions = []string{"us-west"}
			v.Objects = []*catalog.Object{
				partner,
				object(bundle.KindFetched, "other.example@us-west", bundle.Fetched{For: partner.Version, Error: "status 502", Since: noon}),
			}
		},
		want:     []finding{{Severity: "warning", Code: "bundle-stale", Subject: "trust domain other.example"}},
		wantText: "status 502",
	}, {
		name: "release 0.7 gave a foreign bundle to every workload",
		setup: func(v *View) {
			v.Objects = []*catalog.Object{object(bundle.KindTrustDomain, "other.example", bundle.Partner{Bundle: bundleFrom(noon)})}
		},
		want:     []finding{{Severity: "warning", Code: "bundle-for-all", Subject: "trust domain other.example"}},
		wantText: "--for",
	}, {
		name: "a foreign bundle has expired",
		setup: func(v *View) {
			v.Objects = []*catalog.Object{
				object(bundle.KindTrustDomain, "other.example", bundle.Partner{AllByChoice: true, Bundle: bundleFrom(noon.AddDate(-25, 0, 0))}),
			}
		},
		want:     []finding{{Severity: "error", Code: "bundle-expires", Subject: "trust domain other.example"}},
		wantText: "--bundle FILE",
	}}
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

func addressCases() []problemCase {
	exported := func(backends ...catalog.Backend) func(*View) {
		return func(v *View) {
			s := &catalog.Service{Name: catalog.ServiceName{Namespace: "shop", Name: "cart"}}
			for _, b := range backends {
				b.Health = slices.Repeat([]catalog.Health{catalog.Healthy}, len(b.Set.Endpoints))
				s.Backends = append(s.Backends, b)
			}
			v.Services = []*catalog.Service{s}
		}
	}
	return []problemCase{{
		name:     "an endpoint is at loopback",
		setup:    exported(backendOf("us", "a", "file", 80, "127.0.0.1")),
		want:     []finding{{Severity: "warning", Code: "endpoint-local", Subject: "service shop/cart in cluster a"}},
		wantText: "127.0.0.1",
	}, {
		name:     "two clusters export one endpoint",
		setup:    exported(backendOf("us", "a", "file", 80, "10.1.0.1", "10.1.0.2"), backendOf("eu", "b", "file", 80, "10.1.0.1", "10.2.0.2")),
		want:     []finding{{Severity: "warning", Code: "endpoint-claimed-twice", Subject: "service shop/cart"}},
		wantText: "10.1.0.1",
	}, {
		name:     "two regions have one services file",
		setup:    exported(backendOf("us", "a", "file", 80, "10.1.0.1"), backendOf("eu", "b", "file", 80, "10.1.0.1")),
		want:     []finding{{Severity: "warning", Code: "same-services-file", Subject: "clusters a of us and b of eu"}},
		wantText: "the same",
	}, {
		name: "two clusters have one client network",
		setup: func(v *View) {
			exported(backendOf("us", "a", "file", 80, "10.1.0.1"), backendOf("eu", "b", "file", 80, "10.2.0.1"))(v)
			network := []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.1.0.0/16")}}
			v.Clusters = []ClusterView{
				{Cluster: catalog.Cluster{Name: "a", Prefixes: network}, Region: "us"},
				{Cluster: catalog.Cluster{Name: "b", Prefixes: network}, Region: "eu"},
			}
		},
		want:     []finding{{Severity: "warning", Code: "client-network-claimed-twice", Subject: "clients in 10.1.0.0/16"}},
		wantText: "a of us and b of eu",
	}}
}

func exportCases() []problemCase {
	rule := func(v *View, name, cluster string, services ...string) {
		v.Objects = append(v.Objects, object(catalog.KindExportRule, name, catalog.ExportRule{Services: services, Clusters: []string{cluster}}))
	}
	return []problemCase{{
		name: "an export is refused",
		setup: func(v *View) {
			v.policies().Refusals = []catalog.Refusal{{
				Region: "us-west",
				SetKey: shopSet("us-west-0", "file", "pay").SetKey,
				Rules:  []string{"payments"},
			}}
		},
		want:     []finding{{Severity: "warning", Code: "export-refused", Subject: "service shop/pay in cluster us-west-0 of us-west"}},
		wantText: "export rule payments",
	}, {
		name:     "an export rule is of a newer release",
		setup:    func(v *View) { rule(v, "newer", "label:x", "a/b") },
		want:     []finding{{Severity: "error", Code: "export-rule-unreadable", Subject: "export rule newer"}},
		wantText: "not enforced",
	}, {
		name:     "an export rule names an unknown cluster",
		setup:    func(v *View) { rule(v, "mars", "mars-1", "a/b") },
		want:     []finding{{Severity: "warning", Code: "export-rule-unknown", Subject: "export rule mars"}},
		wantText: "mars-1",
	}, {
		name: "there are too many export rules",
		setup: func(v *View) {
			v.KnownRegions = []string{"us-west"}
			var services []string
			for i := range catalog.MaxRulePatterns {
				services = append(services, fmt.Sprintf("x%d/y", i))
			}
			for i := range catalog.MaxExportPatterns/catalog.MaxRulePatterns - 1 {
				rule(v, fmt.Sprint("a", i), "region:us-west", services...)
			}
			rule(v, "last", "region:us-west", services...)
		},
		want:     []finding{{Severity: "error", Code: "export-rule-beyond", Subject: "export rule last"}},
		wantText: "not enforced",
	}, {
		name:     "a service that requires mTLS has no identity",
		setup:    func(v *View) { v.Conditions.MTLS = map[string]*catalog.MTLS{"shop/checkout": {}} },
		want:     []finding{{Severity: "error", Code: "mtls-not-offered", Subject: "service shop/checkout in cluster us-west-0"}},
		wantText: "requires mTLS",
	}, {
		name: "an mTLS policy applies to the servers of another service",
		setup: func(v *View) {
			v.TrustDomain = domain
			v.Conditions.MTLS = map[string]*catalog.MTLS{"shop/pay": {}}
			v.Services = []*catalog.Service{serviceOf("cart", catalog.Healthy), serviceOf("pay", catalog.Healthy)}
			for _, s := range v.Services {
				s.Backends[0].Set.Identities = []string{"shop/default"}
			}
		},
		want:     []finding{{Severity: "error", Code: "mtls-shared-servers", Subject: "port 80 of service shop/cart"}},
		wantText: "the policy of shop/pay",
	}}
}

func drillCases() []problemCase {
	drill := catalog.Drill{
		ID:    "d1",
		Kind:  catalog.DrillEvacuate,
		Scope: catalog.Scope{Region: "us-west"},
		State: catalog.DrillRunning,
		Begun: noon,
	}
	return []problemCase{{
		name:       "a drill runs",
		setup:      func(v *View) { v.drills().Drills = []catalog.DrillView{{Drill: drill}} },
		wantStatus: `id:"d1"`,
	}, {
		name: "a drill would leave a service without endpoints",
		setup: func(v *View) {
			v.drills().Drills = []catalog.DrillView{{Drill: drill}}
			v.Conditions.Drills = []catalog.DrillInForce{{ID: "d1", Scope: drill.Scope, Share: 1_000_000, Begun: noon}}
		},
		want: []finding{
			{Severity: "warning", Code: "drill-set-aside", Subject: "drill d1"},
		},
		wantText: "shop/checkout",
	}, {
		name: "a drill was aborted",
		setup: func(v *View) {
			v.drills().Drills = []catalog.DrillView{{
				Drill: drill,
				End:   &catalog.DrillEnd{At: noon, Outcome: catalog.OutcomeAborted, Reason: "an alarm fired"},
			}}
		},
		want:     []finding{{Severity: "warning", Code: "drill-aborted", Subject: "drill d1"}},
		wantText: "an alarm fired",
	}, {
		name: "a policy names a missing gate",
		setup: func(v *View) {
			v.Conditions.Policies.Set("default", catalog.Policy{Safety: &catalog.Safety{Gates: []string{"dba"}}})
		},
		want:     []finding{{Severity: "warning", Code: "gate-missing", Subject: "gate dba"}},
		wantText: "a DrillGate named dba",
	}, {
		name: "a schedule names an unknown region",
		setup: func(v *View) {
			v.Objects = []*catalog.Object{
				object(catalog.KindSchedule, "nightly", catalog.Schedule{
					Region: "mars",
					At:     []string{"03:00"},
					Kind:   drill.Kind,
					Scope:  drill.Scope,
				}),
			}
		},
		want:     []finding{{Severity: "warning", Code: "schedule-cannot-run", Subject: "schedule nightly"}},
		wantText: "region mars",
	}}
}

// withSubscription returns a setup with the xDS client a/1, whose listener subscription is in the given state.
func withSubscription(state string) func(*View) {
	return func(v *View) {
		subscription := &pb.XDSSubscription{Type: "LDS", State: state, Affected: []string{"CDS x"}}
		v.xds().XDS = &pb.XDSServer{
			Clients: []*pb.XDSClient{{Id: "a/1", Identity: "ID", Address: "AT", Subscriptions: []*pb.XDSSubscription{subscription}}},
		}
	}
}
