package diagnose

import (
	"encoding/json"
	"net/netip"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns/counter"
	"github.com/federator/federator/failover/connprobe"
	"github.com/federator/federator/federation/ca/workloads"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/internal/api/settingspb"
	"github.com/federator/federator/machine/leases"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/replica/settings"
	"github.com/federator/federator/telemetry/arrivals"
	"github.com/federator/federator/telemetry/lookups"
)

const day = 24 * time.Hour

// withGroupToken returns a setup with a token that lasts for 90 days, and whose machine has registered an endpoint.
func withGroupToken(left time.Duration, refusals func(now time.Time) workloads.TokenRefusals) func(*View) {
	return func(v *View) {
		record := machinetoken.Record{Machine: token.Machine{Workload: "shop/cart", Expires: v.Now.Add(left)}, Group: &machinetoken.Group{}}
		spec, _ := json.Marshal(record)
		version := catalog.ObjectVersion{Region: v.Self.Region, HLC: record.Expires.Add(-90 * day).UnixNano()}
		v.Objects = append(v.Objects, &catalog.Object{ObjectKey: token.MachineKey("1234"), Version: version, Spec: spec})
		for _, b := range v.Services[0].Backends {
			b.Set.Endpoints[0].Origin = "machine/1234/key"
		}
		v.Features = append(v.Features, refusals(v.Now))
	}
}

func noRefusals(time.Time) workloads.TokenRefusals { return nil }

func refusedAgo(id string, age time.Duration) func(time.Time) workloads.TokenRefusals {
	return func(now time.Time) workloads.TokenRefusals {
		return workloads.TokenRefusals{id: {From: "10.0.0.7", Reason: "it expired", Count: 5, At: now.Add(-age)}}
	}
}

func withProbe(report *connprobepb.Report) func(*View) {
	return func(v *View) { v.Features = append(v.Features, connprobe.Findings{Report: report}) }
}

var _ = registerCases([]problemCase{{
	name:  "a group token lasts for another month",
	setup: withGroupToken(30*day, noRefusals),
}, {
	name:     "a group token in use expires",
	setup:    withGroupToken(3*day, noRefusals),
	want:     []finding{{Severity: "warning", Code: "machine-token", Subject: "token 1234 of shop/cart"}},
	wantText: "it expires at",
}, {
	name:     "an expired token refuses machines",
	setup:    withGroupToken(-day, refusedAgo("1234", time.Minute)),
	want:     []finding{{Severity: "warning", Code: "machine-token", Subject: "token 1234 of shop/cart"}},
	wantText: "refused 5 times, last from 10.0.0.7: it expired",
}, {
	name:     "an expired token is no longer tried",
	setup:    withGroupToken(-day, refusedAgo("1234", time.Hour)),
	want:     []finding{{Severity: "info", Code: "machine-token", Subject: "token 1234 of shop/cart"}},
	wantText: "it expired at",
}, {
	name:     "an unknown token cannot fail the check",
	setup:    withGroupToken(30*day, refusedAgo("", time.Minute)),
	want:     []finding{{Severity: "info", Code: "machine-token", Subject: "unknown tokens"}},
	wantText: "10.0.0.7",
}, {
	name: "a machine outside its token's scope has given up",
	setup: withLeases(func(s *leases.Snapshot, now time.Time) {
		s.TurnedAway = []leases.TurnedAway{{Machine: netip.MustParseAddr("10.0.0.7"), Service: s.Services[0].Name, Reason: "not allowed", At: now}}
	}),
	want:     []finding{{Severity: "warning", Code: "registration-refused", Subject: "service shop/cart in cluster west-1"}},
	wantText: "1 machine gave up",
}, {
	name: "clients keep asking for a withdrawn service",
	setup: func(v *View) {
		row := counter.Row{
			Key:          counter.Key{Name: "search.shop.svc.clusterset.local"},
			Counts:       counter.Counts{counter.NotFound: 40},
			FirstFailure: v.Now.Add(-20 * time.Second),
			LastFailure:  v.Now,
		}
		v.Features = append(v.Features, &lookups.Snapshot{
			Zone:       "clusterset.local",
			Own:        func() *lookups.Summary { return &lookups.Summary{Rows: map[counter.Key]counter.Row{row.Key: row}} },
			Withdrawal: func(catalog.ServiceName) (string, time.Time) { return "was withdrawn", row.FirstFailure },
		})
	},
	want:     []finding{{Severity: "warning", Code: "lookups-failing", Subject: "service shop/search"}},
	wantText: "it was withdrawn",
}, {
	name: "a client still calls an evacuated endpoint",
	setup: func(v *View) {
		kept := &arrivalspb.Caller{Address: "10.3.0.100", Open: 1, ConnectionAge: durationpb.New(40 * time.Minute)}
		gone := &arrivalspb.Caller{Address: "10.3.0.101", Idle: durationpb.New(50 * time.Second)}
		v.Features = append(v.Features, &arrivals.Snapshot{Withdrawn: []*arrivalspb.Endpoint{{
			Service: "shop/checkout", Id: "10.0.0.7:80", Withdrawn: durationpb.New(time.Minute), Callers: []*arrivalspb.Caller{kept, gone},
		}}})
	},
	want:     []finding{{Severity: "warning", Code: "still-called", Subject: "service shop/checkout"}},
	wantText: "10.3.0.100 still calls 10.0.0.7:80, on a connection that is 40m0s old",
}, {
	name: "a healthy endpoint accepts no connections",
	setup: withProbe(&connprobepb.Report{Paths: []*connprobepb.Path{{
		Service: "shop/checkout", From: "us-west", Region: "us-west", Cluster: "west-1", InUse: true, Tried: 2,
		Failures: []*connprobepb.Failure{{Address: "10.0.0.7:80", Reason: "timed out"}},
	}}}),
	want:     []finding{{Severity: "error", Code: "port-unreachable", Subject: "service shop/checkout"}},
	wantText: "10.0.0.7:80 in cluster west-1 (timed out)",
}, {
	name: "a firewall drops DNS",
	setup: withProbe(&connprobepb.Report{Queries: []*connprobepb.Query{
		{From: "us-west", By: "us-west-1", Region: "us-west", Replica: "us-west-0", Address: "10.0.0.1:53", Failure: "timed out"},
	}}),
	want:     []finding{{Severity: "error", Code: "dns-unreachable", Subject: "replica us-west-0 of us-west"}},
	wantText: "10.0.0.1:53",
}, {
	name: "a resolver raises the TTL",
	setup: func(v *View) {
		resolver := connprobe.Resolver{Region: "us-west", Address: "10.0.0.2:53", Zone: "clusterset.local", TTL: 1}
		v.Features = append(v.Features, connprobe.ResolverReport{Resolver: resolver, AnsweredTTL: 30})
	},
	want:     []finding{{Severity: "warning", Code: "resolver-misconfigured", Subject: "resolver 10.0.0.2:53"}},
	wantText: "a TTL of 30 s",
}, {
	name: "a resolver refuses other names",
	setup: func(v *View) {
		resolver := connprobe.Resolver{Region: "us-west", Address: "10.0.0.2:53"}
		v.Features = append(v.Features, connprobe.ResolverReport{Resolver: resolver, RefusesOtherNames: true})
	},
	want:     []finding{{Severity: "error", Code: "resolver-misconfigured", Subject: "resolver 10.0.0.2:53"}},
	wantText: "it refuses them",
}, {
	name: "a replica has another DNS zone",
	setup: func(v *View) {
		other := &settingspb.Values{Replica: "us-west-1", Values: map[string]string{"zone": "clusterset.internal"}}
		v.Features = append(v.Features, &settings.Comparison{
			Own:    []settings.Setting{{Name: "zone", Value: "clusterset.local", Scope: settings.Federation, IsSevere: true}},
			Others: []settings.Replica{{Region: "us-west", Values: other}},
		})
	},
	want:     []finding{{Severity: "error", Code: "setting-differs", Subject: "setting zone"}},
	wantText: `"clusterset.internal" on us-west/us-west-1`,
}}...)

func TestANewServiceThatOneReplicaIsAskedForIsAnErrorOnAll(t *testing.T) {
	region := []*View{healthyView(), healthyViewOn("us-west-1"), healthyViewOn("us-west-2")}
	for _, v := range region {
		withHistory(time.Minute, serviceWithAddresses("cart", catalog.Unhealthy))(v)
	}
	want := []finding{{Severity: "info", Code: "no-healthy-endpoint", Subject: "service shop/cart"}}
	if got := findingsOf(checkOnEach(t, region...)[0]); !slices.Equal(got, want) {
		t.Fatalf("without lookups, expected %v, found %v", want, got)
	}
	row := counter.Row{Key: counter.Key{Service: region[1].Services[0].Name}, Counts: counter.Counts{counter.Answered: 1}, Last: noon}
	own := &lookups.Summary{Rows: map[counter.Key]counter.Row{row.Key: row}}
	region[1].Features = append(region[1].Features, &lookups.Snapshot{Own: func() *lookups.Summary { return own }})
	want[0].Severity = "error"
	for i, result := range checkOnEach(t, region...) {
		if got := findingsOf(result); !slices.Equal(got, want) {
			t.Errorf("on replica %d, expected %v, found %v", i, want, got)
		}
	}
}
