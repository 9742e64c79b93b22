package imports

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

// This file tests the rules of KEP-1645 for importing clusters.

func TestKEP1645ImportRequiresExportAndNamespace(t *testing.T) {
	s := newImportingCluster(t, backend("east-1@us-east/a", healthy(2)))
	s.in.Facts.Namespace = false
	if p := s.settle(t); s.writes != 0 || p.Imported {
		t.Errorf("without the namespace: expected nothing written, found %d writes", s.writes)
	}
	s.in.Facts.Namespace = true
	s.settle(t)
	if s.in.Facts.Import == nil || s.in.Facts.Service == nil || len(s.in.Facts.Slices) != 1 {
		t.Fatalf("expected an import, a derived Service and one slice, found %+v", s.in.Facts)
	}
	s.setExports(t)                 // none
	s.in.Knowledge = knowledgeAt(2) // the withdrawal raises the version of the regions' data from 1 to 2
	s.settle(t)
	if s.in.Facts.Import != nil || s.in.Facts.Service != nil || len(s.in.Facts.Slices) != 0 {
		t.Errorf("with the last export gone: expected nothing left, found %+v", s.in.Facts)
	}
}

func TestKEP1645ExportingClusterImportsTheServiceToo(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(2))) // west-1 is also the importing cluster
	s.settle(t)
	if got := s.readyPerCluster(); got["west-1"] != 2 {
		t.Errorf("expected the two endpoints of the own cluster, found %v", got)
	}
}

// A ServiceImport has the cluster IP of its derived Service, and its status lists the exporters. The fake API server assigns
// IPs from 172.20.0.1.
func TestKEP1645ImportListsExportersAndAddresses(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(2)), backend("east-2@us-east/a", healthy(1)))
	s.settle(t)
	i := s.in.Facts.Import
	if i.Spec.Type != mcsv1beta1.ClusterSetIP || !slices.Equal(i.Spec.IPs, []string{"172.20.0.1"}) ||
		!slices.Equal(i.Spec.IPFamilies, []corev1.IPFamily{corev1.IPv4Protocol}) {
		t.Errorf("expected ClusterSetIP at 172.20.0.1 with IPv4, found %+v", i.Spec)
	}
	if want := []mcsv1beta1.ClusterStatus{{Cluster: "east-2"}, {Cluster: "west-1"}}; !slices.Equal(i.Status.Clusters, want) {
		t.Errorf("expected clusters %v, found %v", want, i.Status.Clusters)
	}
	if i.Status.EndpointSliceObjects != mcsv1beta1.EndpointSliceObjectsPresent {
		t.Errorf("expected slices to be Present, found %q", i.Status.EndpointSliceObjects)
	}
	c := findCondition(t, i.Status.Conditions, "Ready")
	if c.Status != metav1.ConditionTrue || c.Reason != "Ready" || c.ObservedGeneration != i.Generation {
		t.Errorf("expected Ready=True of generation %d, found %+v", i.Generation, c)
	}
}

func TestKEP1645EachSliceNamesOneSourceCluster(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(2)), backend("west-2@us-west/b", healthy(3)))
	s.settle(t)
	if len(s.in.Facts.Slices) != 2 {
		t.Fatalf("expected two slices, found %d", len(s.in.Facts.Slices))
	}
	for _, slice := range s.in.Facts.Slices {
		want := map[string]string{
			"multicluster.kubernetes.io/service-name": "checkout",
			"kubernetes.io/service-name":              DerivedName(checkout),
			"endpointslice.kubernetes.io/managed-by":  "federator.dev",
			// The slice with two endpoints is that of west-1, and the one with three that of west-2.
			"multicluster.kubernetes.io/source-cluster": map[int]string{2: "west-1", 3: "west-2"}[len(slice.Endpoints)],
		}
		for label, v := range want {
			if slice.Labels[label] != v {
				t.Errorf("slice %s: expected %s=%s, found %q", slice.Name, label, v, slice.Labels[label])
			}
		}
		if !owned(slice, s.in.Facts.Import) || slice.OwnerReferences[0].Kind != "ServiceImport" {
			t.Errorf("slice %s: expected it to belong to the ServiceImport, found %v", slice.Name, slice.OwnerReferences)
		}
	}
}

// A derived Service that is created again requests its old IP, unless that is taken. The fake API server assigns 172.20.0.1
// first, and then 172.20.0.2.
func TestKEP1645ClustersetIPLastsAsLongAsTheImport(t *testing.T) {
	s := newImportingCluster(t, backend("east-1@us-east/a", healthy(1)))
	s.settle(t)
	s.in.Facts.Service = nil // a user has deleted the Service
	s.settle(t)
	if got := s.in.Facts.Service.Spec.ClusterIP; got != "172.20.0.1" {
		t.Errorf("expected the Service to ask for 172.20.0.1 again, found %s", got)
	}
	s.in.Facts.Service, s.in.Facts.IPsTaken = nil, true
	s.settle(t)
	if got := s.in.Facts.Import.Spec.IPs; !slices.Equal(got, []string{"172.20.0.2"}) {
		t.Errorf("the old IP is taken: expected the next one, found %v", got)
	}
}

func TestKEP1645PortsAreUnitedAndTrafficGoesOnlyToExportersThatExposeThem(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(1)), withPorts(backend("west-2@us-west/a", healthy(1)), http, metrics))
	s.settle(t)
	if got := s.in.Facts.Import.Spec.Ports; len(got) != 2 || got[0].Name != "http" || got[1].Name != "metrics" || got[1].Port != 9090 {
		t.Fatalf("expected http and metrics, found %+v", got)
	}
	got := map[string]int32{}
	for _, slice := range s.in.Facts.Slices {
		for _, p := range slice.Ports {
			got[slice.Labels[mcsv1beta1.LabelSourceCluster]+" "+*p.Name] = *p.Port
		}
	}
	// The pods serve http on the target port 8080. Only west-2 exposes metrics.
	if want := map[string]int32{"west-1 http": 8080, "west-2 http": 8080, "west-2 metrics": 9090}; !maps.Equal(got, want) {
		t.Errorf("expected the ports %v, found %v", want, got)
	}
}

// Each port of a service fails over on its own, among the clusters that expose it. The importing cluster is west-1. If the exports
// disagree, the oldest one defines the port, and another cluster exposes it only if it has the same number, under any name. By
// default a backend has the one port http, with the number 80.
func TestKEP1645PortIsServedByTheNearestClusterThatExposesIt(t *testing.T) {
	moved := catalog.Port{Name: "http", Protocol: catalog.TCP, Number: 8000}
	renamed := catalog.Port{Name: "web", Protocol: catalog.TCP, Number: 80}
	for name, tt := range map[string]struct {
		local, remote catalog.Backend
		want          map[string][]string // clusters by port
	}{
		"the same": {
			local:  backend("west-1@us-west/a", healthy(1)),
			remote: backend("east-1@us-east/a", healthy(1)),
			want:   map[string][]string{"http": {"west-1"}},
		},
		"one more elsewhere": {
			local:  backend("west-1@us-west/a", healthy(1)),
			remote: withPorts(backend("east-1@us-east/a", healthy(1)), http, metrics),
			want:   map[string][]string{"http": {"west-1"}, "metrics": {"east-1"}},
		},
		"one more here": {
			local:  withPorts(backend("west-1@us-west/a", healthy(1)), http, metrics),
			remote: backend("east-1@us-east/a", healthy(1)),
			want:   map[string][]string{"http": {"west-1"}, "metrics": {"west-1"}},
		},
		"another number here": {
			local:  withPorts(backend("west-1@us-west/a", healthy(1)), moved),
			remote: older(backend("east-1@us-east/a", healthy(1))),
			want:   map[string][]string{"http": {"east-1"}},
		},
		"another name here": {
			local:  withPorts(backend("west-1@us-west/a", healthy(1)), renamed),
			remote: older(backend("east-1@us-east/a", healthy(1))),
			want:   map[string][]string{"http": {"west-1"}},
		},
		"a draining cluster keeps only the port that no other exposes": {
			local:  withPorts(backend("west-1@us-west/a", draining(1)), http, metrics),
			remote: backend("east-1@us-east/a", healthy(1)),
			want:   map[string][]string{"http": {"east-1"}, "metrics": {"west-1"}},
		},
	} {
		s := newImportingCluster(t, tt.local, tt.remote)
		s.settle(t)
		got := map[string][]string{}
		for _, slice := range s.in.Facts.Slices {
			if !slices.ContainsFunc(slice.Endpoints, func(e discoveryv1.Endpoint) bool { return *e.Conditions.Ready }) {
				continue
			}
			for _, p := range slice.Ports {
				got[*p.Name] = append(got[*p.Name], slice.Labels[mcsv1beta1.LabelSourceCluster])
			}
		}
		if !maps.EqualFunc(got, tt.want, slices.Equal) {
			t.Errorf("%s: expected %v, found %v", name, tt.want, got)
		}
		if p := s.settle(t); len(p.Writes) != 0 {
			t.Errorf("%s: expected nothing more to write, found %d", name, len(p.Writes))
		}
	}
}

func addIPv6Endpoint(b catalog.Backend) catalog.Backend {
	e := b.Set.Endpoints[0]
	e.ID, e.Address = e.ID+"-six", ipv6Address(1)
	b.Set.Endpoints, b.Health = append(b.Set.Endpoints, e), append(b.Health, catalog.Healthy)
	return b
}

// Two clusters export a service with different settings. The local ServiceExport gets the condition Conflict whether it wins or
// loses, with a message that ends in "1 of 2 clusters disagree".
func TestKEP1645ConflictIsDecidedByTheOldestExportAndReportedOnAll(t *testing.T) {
	renamed := catalog.Port{Name: "web", Protocol: catalog.TCP, Number: 80}
	h2c := http
	h2c.AppProtocol = "kubernetes.io/h2c"
	moved := catalog.Port{Name: "http", Protocol: catalog.TCP, Number: 8000}
	onlyLocalAffinity, differentTimeouts := map[string]uint32{"west-1": 60}, map[string]uint32{"west-1": 60, "east-1": 10800}
	for name, tt := range map[string]struct {
		local, remote catalog.Backend
		affinity      map[string]uint32 // in seconds, by cluster
		status        metav1.ConditionStatus
		reason        string
		wantMessage   string
	}{
		"none": {
			local:  older(backend("west-1@us-west/a", healthy(1))),
			remote: backend("east-1@us-east/a", healthy(1)),
			status: "False",
			reason: "NoConflicts",
		},
		"an extra port": {
			local:       older(backend("west-1@us-west/a", healthy(1))),
			remote:      withPorts(backend("east-1@us-east/a", healthy(1)), http, metrics),
			status:      "True",
			reason:      "PortConflict",
			wantMessage: "1 of 2",
		},
		"app protocol": {
			local:       older(backend("west-1@us-west/a", healthy(1))),
			remote:      withPorts(backend("east-1@us-east/a", healthy(1)), h2c),
			status:      "True",
			reason:      "PortConflict",
			wantMessage: "1 of 2",
		},
		"port name": {
			local:       older(backend("west-1@us-west/a", healthy(1))),
			remote:      withPorts(backend("east-1@us-east/a", healthy(1)), renamed),
			status:      "True",
			reason:      "PortConflict",
			wantMessage: "1 of 2",
		},
		"port number": {
			local:       backend("west-1@us-west/a", healthy(1)),
			remote:      older(withPorts(backend("east-1@us-east/a", healthy(1)), moved)),
			status:      "True",
			reason:      "PortConflict",
			wantMessage: "1 of 2",
		},
		"type, we lose": {
			local:       backend("west-1@us-west/a", healthy(1)),
			remote:      older(headless(backend("east-1@us-east/a", healthy(1)))),
			status:      "True",
			reason:      "TypeConflict",
			wantMessage: "Headless, from the oldest export, in cluster east-1; 1 of 2",
		},
		"type, we win": {
			local:       older(backend("west-1@us-west/a", healthy(1))),
			remote:      headless(backend("east-1@us-east/a", healthy(1))),
			status:      "True",
			reason:      "TypeConflict",
			wantMessage: "ClusterSetIP, from the oldest export, in cluster west-1",
		},
		"session affinity": {
			local:       older(backend("west-1@us-west/a", healthy(1))),
			remote:      backend("east-1@us-east/a", healthy(1)),
			affinity:    onlyLocalAffinity,
			status:      "True",
			reason:      "SessionAffinityConflict",
			wantMessage: "ClientIP",
		},
		"affinity config": {
			local:       older(backend("west-1@us-west/a", healthy(1))),
			remote:      backend("east-1@us-east/a", healthy(1)),
			affinity:    differentTimeouts,
			status:      "True",
			reason:      "SessionAffinityConfigConflict",
			wantMessage: "60 s",
		},
		"labels": {
			local:       older(backend("west-1@us-west/a", healthy(1))),
			remote:      withProperties(backend("east-1@us-east/a", healthy(1)), catalog.Properties{Labels: map[string]string{"team": "pay"}}),
			status:      "True",
			reason:      "LabelsConflict",
			wantMessage: "exported labels: those of the oldest export, in cluster west-1; 1 of 2",
		},
		"annotations": {
			local:       older(backend("west-1@us-west/a", healthy(1))),
			remote:      withProperties(backend("east-1@us-east/a", healthy(1)), catalog.Properties{Annotations: map[string]string{"tier": "1"}}),
			status:      "True",
			reason:      "AnnotationsConflict",
			wantMessage: "1 of 2",
		},
		"traffic policy": {
			local:       backend("west-1@us-west/a", healthy(1)),
			remote:      older(withProperties(backend("east-1@us-east/a", healthy(1)), catalog.Properties{NodeLocal: true})),
			status:      "True",
			reason:      "InternalTrafficPolicyConflict",
			wantMessage: "internal traffic policy: Local, from the oldest export, in cluster east-1; 1 of 2",
		},
		"distribution": {
			local:       older(backend("west-1@us-west/a", healthy(1))),
			remote:      withProperties(backend("east-1@us-east/a", healthy(1)), catalog.Properties{TrafficDistribution: "PreferClose"}),
			status:      "True",
			reason:      "TrafficDistributionConflict",
			wantMessage: "traffic distribution: none, from the oldest export, in cluster west-1; 1 of 2",
		},
		"families": {
			local:       older(backend("west-1@us-west/a", healthy(1))),
			remote:      addIPv6Endpoint(backend("east-1@us-east/a", healthy(1))),
			status:      "True",
			reason:      "IPFamilyConflict",
			wantMessage: "1 of 2",
		},
		"no endpoints": {
			local:  older(backend("west-1@us-west/a", healthy(1))),
			remote: backend("east-1@us-east/a"),
			status: "False",
			reason: "NoConflicts",
		},
		"ports and type": {
			local: older(backend("west-1@us-west/a", healthy(1))), remote: headless(withPorts(backend("east-1@us-east/a", healthy(1)), renamed)),
			status: "True", reason: "PortConflict,TypeConflict", wantMessage: "1 of 2",
		},
		"all but type": {
			local: older(backend("west-1@us-west/a", healthy(1))), affinity: onlyLocalAffinity, status: "True", wantMessage: "1 of 2",
			remote: withProperties(addIPv6Endpoint(withPorts(backend("east-1@us-east/a", healthy(1)), renamed)), catalog.Properties{
				Labels: map[string]string{"team": "pay"}, Annotations: map[string]string{"tier": "1"}, NodeLocal: true,
				TrafficDistribution: "PreferClose",
			}),
			reason: "PortConflict,SessionAffinityConflict,LabelsConflict,AnnotationsConflict," +
				"InternalTrafficPolicyConflict,TrafficDistributionConflict,IPFamilyConflict",
		},
	} {
		for _, b := range []catalog.Backend{tt.local, tt.remote} {
			b.Set.AffinitySeconds = tt.affinity[b.Set.Cluster]
		}
		s := newImportingCluster(t, tt.local, tt.remote)
		s.in.Verdict = &Verdict{Valid: true}
		s.in.Facts.Export = &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout", Generation: 3}}
		s.settle(t)
		c := findCondition(t, s.in.Facts.Export.Status.Conditions, "Conflict")
		if c.Status != tt.status || c.Reason != tt.reason || !strings.Contains(c.Message, tt.wantMessage) {
			t.Errorf("%s: expected %s, %s, %q, found %+v", name, tt.status, tt.reason, tt.wantMessage, c)
		}
		if c.ObservedGeneration != 3 {
			t.Errorf("%s: expected the export's generation 3, found %d", name, c.ObservedGeneration)
		}
	}
}

func TestKEP1645OldestExportDecidesTypeAndSessionAffinity(t *testing.T) {
	// Only the older export is headless.
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(1)), older(headless(backend("east-1@us-east/a", healthy(1)))))
	s.settle(t)
	if i := s.in.Facts.Import; i.Spec.Type != mcsv1beta1.Headless || len(i.Spec.IPs) != 0 || s.in.Facts.Service.Spec.ClusterIP != "None" {
		t.Errorf("expected a headless import without an IP, found %+v", i.Spec)
	}

	// Only the older export has session affinity.
	local := older(backend("west-1@us-west/a", healthy(1)))
	local.Set.AffinitySeconds = 10800
	s = newImportingCluster(t, local, backend("east-1@us-east/a", healthy(1)))
	s.settle(t)
	for object, got := range map[string]corev1.ServiceAffinity{
		"import": s.in.Facts.Import.Spec.SessionAffinity, "derived Service": s.in.Facts.Service.Spec.SessionAffinity,
	} {
		if got != corev1.ServiceAffinityClientIP {
			t.Errorf("%s: expected ClientIP, found %q", object, got)
		}
	}
	if got := *s.in.Facts.Service.Spec.SessionAffinityConfig.ClientIP.TimeoutSeconds; got != 10800 {
		t.Errorf("expected 10800 s, found %d", got)
	}
}

// A Verdict is the result of validating the local ServiceExport, and decides its conditions Valid and Ready. The federation has no
// export of the service here, so even a valid one is not ready.
func TestKEP1645ServiceThatCannotBeExportedMakesTheExportInvalid(t *testing.T) {
	for name, tt := range map[string]struct {
		verdict             Verdict
		valid, ready        metav1.ConditionStatus
		reason, readyReason string
	}{
		"ExternalName": {
			verdict:     Verdict{Reason: "InvalidServiceType", Message: "ExternalName"},
			valid:       "False",
			ready:       "False",
			reason:      "InvalidServiceType",
			readyReason: "Failed",
		},
		"no Service": {
			verdict:     Verdict{Reason: "NoService", Message: "none"},
			valid:       "False",
			ready:       "False",
			reason:      "NoService",
			readyReason: "Failed",
		},
		"refused by a rule": {
			verdict:     Verdict{Valid: true, Refused: "rule shops: only west-1"},
			valid:       "True",
			ready:       "False",
			reason:      "Valid",
			readyReason: "ExportRefused",
		},
		"not stored yet": {verdict: Verdict{Valid: true}, valid: "True", ready: "False", reason: "Valid", readyReason: "Pending"},
	} {
		s := newImportingCluster(t)
		s.in.Verdict = &tt.verdict
		s.in.Facts.Export = &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}}
		s.settle(t)
		conditions := s.in.Facts.Export.Status.Conditions
		valid, ready := findCondition(t, conditions, "Valid"), findCondition(t, conditions, "Ready")
		if valid.Status != tt.valid || valid.Reason != tt.reason {
			t.Errorf("%s: expected Valid=%s %s, found %+v", name, tt.valid, tt.reason, valid)
		}
		if ready.Status != tt.ready || ready.Reason != tt.readyReason {
			t.Errorf("%s: expected Ready=%s %s, found %+v", name, tt.ready, tt.readyReason, ready)
		}
		if slices.ContainsFunc(conditions, func(c metav1.Condition) bool { return c.Type == "Conflict" }) {
			t.Errorf("%s: expected no Conflict where nothing is exported, found %+v", name, conditions)
		}
	}
}

// A condition's lastTransitionTime changes with its status, and not with the generation of the ServiceExport.
func TestKEP1645TransitionTimeFollowsStatus(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(1)))
	s.in.Verdict = &Verdict{Valid: true} // the local ServiceExport has passed validation
	s.in.Facts.Export = &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}}
	s.settle(t) // Ready becomes true at the time start
	s.in.Now = metav1.NewTime(start.Add(time.Hour))
	s.in.Facts.Export.Generation = 2
	s.settle(t)
	ready := findCondition(t, s.in.Facts.Export.Status.Conditions, "Ready")
	if !ready.LastTransitionTime.Time.Equal(start) || ready.ObservedGeneration != 2 || ready.Reason != "Exported" {
		t.Errorf("a new generation of the same status: expected the time of the transition, found %+v", ready)
	}
	s.in.Verdict.Refused = "no rule allows it" // an export rule makes Ready false
	s.settle(t)
	ready = findCondition(t, s.in.Facts.Export.Status.Conditions, "Ready")
	if !ready.LastTransitionTime.Time.Equal(start.Add(time.Hour)) {
		t.Errorf("another status: expected its time, found %+v", ready)
	}
}

func TestKEP1645HeadlessImportListsEveryReadyEndpointWithItsHostname(t *testing.T) {
	s := newImportingCluster(t,
		headless(backend("west-1@us-west/a", healthy(2), unhealthy(1))),
		headless(backend("east-1@us-east/a", healthy(2))))
	s.settle(t)
	if got := s.readyPerCluster(); got["west-1"] != 2 || got["east-1"] != 2 {
		t.Errorf("expected the ready endpoints of both, near or not, found %v", got)
	}
	for _, slice := range s.in.Facts.Slices {
		if _, ok := slice.Labels[corev1.IsHeadlessService]; !ok {
			t.Errorf("slice %s: expected the label that keeps kube-proxy out of it", slice.Name)
		}
		for _, e := range slice.Endpoints {
			if value(e.Hostname) == "" {
				t.Errorf("slice %s: expected a hostname for %v", slice.Name, e.Addresses)
			}
		}
	}
}

// When too few endpoints are healthy, other services use all of them (panic mode). A headless import must not list an endpoint
// as ready that its own cluster reports as unready.
func TestHeadlessImportHasNoReadyEndpointIfNoneIsReadyAtItsSource(t *testing.T) {
	// The health of these two endpoints is replaced with Unknown. No source has reported them as unready, so they are listed as ready.
	checked := headless(backend("west-1@us-west/a", unhealthy(2)))
	checked.Set.Source = "file"
	checked.Set.Check = &catalog.Check{Kind: catalog.CheckTCP}
	checked.Health = []catalog.Health{catalog.Unknown, catalog.Unknown}
	for name, tt := range map[string]struct {
		backend catalog.Backend
		ready   int
	}{
		"all are unready at the source": {
			backend: headless(backend("west-1@us-west/a", unhealthy(2), draining(1))),
			ready:   0,
		},
		"a health check has no result yet": {backend: checked, ready: 2},
		"panic mode does not add unready endpoints to a ready one": {
			backend: headless(backend("west-1@us-west/a", healthy(1), unhealthy(2), draining(1))),
			ready:   1,
		},
	} {
		s := newImportingCluster(t, tt.backend)
		s.settle(t)
		if got := s.readyPerCluster()["west-1"]; got != tt.ready {
			t.Errorf("%s: expected %d ready endpoints, found %d", name, tt.ready, got)
		}
	}
}

// One cluster exports two IPv4 and two IPv6 endpoints. A headless import lists both families, in separate slices.
func TestKEP1645SlicesAreOfOneAddressFamilyEach(t *testing.T) {
	b := headless(backend("west-1@us-west/a", healthy(2)))
	ipv6 := backend("west-6@us-west/a", healthy(2)).Set.Endpoints // only a source of two more endpoints
	for i := range ipv6 {
		ipv6[i].ID += "-six"
		ipv6[i].Address = ipv6Address(i)
	}
	b.Set.Endpoints = append(b.Set.Endpoints, ipv6...)
	b.Health = append(b.Health, catalog.Healthy, catalog.Healthy)
	s := newImportingCluster(t, b)
	s.settle(t)
	var got []discoveryv1.AddressType
	for _, slice := range s.in.Facts.Slices {
		got = append(got, slice.AddressType)
		for _, e := range slice.Endpoints {
			if strings.Contains(e.Addresses[0], ":") != (slice.AddressType == discoveryv1.AddressTypeIPv6) {
				t.Errorf("slice %s is of %s and lists %v", slice.Name, slice.AddressType, e.Addresses)
			}
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, []discoveryv1.AddressType{"IPv4", "IPv6"}) {
		t.Errorf("expected a slice of each family, found %v", got)
	}
}
