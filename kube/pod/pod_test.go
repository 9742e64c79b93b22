package pod

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/federator/federator/test/support/must"
)

const testNamespace = "federator-system"

// podOf returns a Pod in a fake cluster with the given objects.
func podOf(name string, objects ...runtime.Object) *Pod {
	return &Pod{Core: fake.NewClientset(objects...), Self: Self{
		Name: name, Namespace: testNamespace, UID: "uid-" + name, Node: "node-1", IP: netip.MustParseAddr("10.0.0.7"),
		HostIP: netip.MustParseAddr("192.0.2.1"),
	}}
}

func meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: testNamespace}
}

func TestFromEnvironment(t *testing.T) {
	validEnv := map[string]string{
		"POD_NAME":      "federator-12",
		"POD_NAMESPACE": testNamespace,
		"POD_UID":       "u",
		"NODE_NAME":     "n",
		"POD_IP":        "fd00::7",
		"HOST_IP":       "192.0.2.1",
	}
	self, err := FromEnvironment(func(k string) string { return validEnv[k] })
	if err != nil {
		t.Fatal(err)
	}
	if got := self.IP.String(); got != "fd00::7" {
		t.Errorf("IP: got %q, want fd00::7", got)
	}
	set, ordinal, err := self.Ordinal()
	must.OK(t, err)
	if set != "federator" || ordinal != 12 {
		t.Errorf("expected pod 12 of the StatefulSet federator, found %d of %s", ordinal, set)
	}

	// One variable at a time is missing or invalid. The name of a pod must end in its ordinal.
	for name, bad := range map[string]string{"POD_NAME": "federator", "POD_UID": "", "POD_IP": "seven", "NODE_NAME": ""} {
		_, err := FromEnvironment(func(k string) string {
			if k == name {
				return bad
			}
			return validEnv[k]
		})
		if err == nil || !strings.Contains(err.Error(), "federator manifests") {
			t.Errorf("%s=%q: expected an error with a remedy, found %v", name, bad, err)
		}
	}
	if _, err := FromEnvironment(func(string) string { return "" }); err == nil || strings.Count(err.Error(), "\n") < 5 {
		t.Errorf("expected a line for each of the six variables, found %v", err)
	}
}

// The ConfigMap federator-init tells the pod with ordinal 0 to create the trust domain. After Founded has marked the ConfigMap
// as used, Founding returns nil, so that a pod that loses its disk creates no second trust domain.
func TestFoundingIsOnlyForFirstPodAndOnlyOnce(t *testing.T) {
	good := map[string]string{"createBefore": "2999-01-01", TrustDomainKey: "acme.example", RecipientKey: "age1xyz\n"}
	withCreateBefore := func(end string) *corev1.ConfigMap {
		return &corev1.ConfigMap{ObjectMeta: meta(InitName),
			Data: map[string]string{TrustDomainKey: "a", RecipientKey: "b", "createBefore": end}}
	}
	for name, test := range map[string]struct {
		pod       string
		init      *corev1.ConfigMap
		want      *Founding
		wantError string
	}{
		"the first pod": {
			pod:  "federator-0",
			init: &corev1.ConfigMap{ObjectMeta: meta(InitName), Data: good},
			want: &Founding{"acme.example", "age1xyz"},
		},
		"the second pod":                {pod: "federator-1", init: &corev1.ConfigMap{ObjectMeta: meta(InitName), Data: good}, want: nil},
		"an ordinal that ends in 0":     {pod: "federator-10", init: &corev1.ConfigMap{ObjectMeta: meta(InitName), Data: good}, want: nil},
		"createBefore is in the future": {pod: "federator-0", init: withCreateBefore("2999-01-01"), want: &Founding{"a", "b"}},
		"createBefore is a past date":   {pod: "federator-0", init: withCreateBefore("2001-01-01"), want: nil},
		"createBefore is a past time":   {pod: "federator-0", init: withCreateBefore("2001-01-01T12:00:00+02:00"), want: nil},
		"without createBefore":          {pod: "federator-0", init: withCreateBefore(""), want: nil},
		"with an invalid time": {
			pod:       "federator-0",
			init:      withCreateBefore("tomorrow"),
			want:      nil,
			wantError: "createBefore: expected a date",
		},
		"no ConfigMap": {pod: "federator-0", want: nil},
		"without a recovery key": {
			pod:       "federator-0",
			init:      &corev1.ConfigMap{ObjectMeta: meta(InitName), Data: map[string]string{"createBefore": "2999-01-01", TrustDomainKey: "a"}},
			want:      nil,
			wantError: "federator recovery-key",
		},
	} {
		var objects []runtime.Object
		if test.init != nil {
			objects = append(objects, test.init)
		}
		p := podOf(test.pod, objects...)
		found, err := p.Founding(t.Context())
		if test.wantError != "" {
			if err == nil || !strings.Contains(err.Error(), test.wantError) {
				t.Errorf("%s: expected an error that says %q, found %v", name, test.wantError, err)
			}
			continue
		}
		if err != nil || !reflect.DeepEqual(found, test.want) {
			t.Errorf("%s: expected %v, found %v, %v", name, test.want, found, err)
		}
		if err := p.Founded(t.Context()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if again, err := p.Founding(t.Context()); again != nil || err != nil {
			t.Errorf("%s: expected no second trust domain, found %v, %v", name, again, err)
		}
	}
}

// The pod's Secret appears empty after one minute, and gets its token after two. Meanwhile Admit reports what is missing, and
// announces the wait in a ConfigMap. After the join, Settled deletes the Secret.
func TestAdmitWaitsForTokenAndReportsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := podOf("federator-1")
		var reports []string
		time.AfterFunc(time.Minute, func() {
			secret := &corev1.Secret{ObjectMeta: meta("federator-join-federator-1")}
			if _, err := p.Core.CoreV1().Secrets(testNamespace).Create(context.Background(), secret, metav1.CreateOptions{}); err != nil {
				t.Error(err)
			}
		})
		time.AfterFunc(2*time.Minute, func() {
			secret := &corev1.Secret{ObjectMeta: meta("federator-join-federator-1"), Data: map[string][]byte{TokenKey: []byte("t0ken\n")}}
			if _, err := p.Core.CoreV1().Secrets(testNamespace).Update(context.Background(), secret, metav1.UpdateOptions{}); err != nil {
				t.Error(err)
			}
		})
		admission, err := p.Admit(t.Context(), func(what string) {
			if len(reports) == 0 || reports[len(reports)-1] != what {
				reports = append(reports, what)
			}
		})
		if err != nil || admission.Token != "t0ken" || admission.Founding != nil {
			t.Fatalf("got %+v, %v, want only the token t0ken", admission, err)
		}
		if len(reports) != 2 || !strings.Contains(reports[0], "Secret federator-join-federator-1") || !strings.Contains(reports[1], `key "token"`) {
			t.Errorf("expected a report of the missing Secret, then of its missing key, found %q", reports)
		}
		waiting, err := p.Core.CoreV1().ConfigMaps(testNamespace).Get(t.Context(), "federator-waiting-federator-1", metav1.GetOptions{})
		if err != nil || waiting.Labels[WaitingLabel] == "" || waiting.OwnerReferences[0].UID != "uid-federator-1" {
			t.Errorf("expected a labelled ConfigMap that the pod owns, found %v, %v", waiting, err)
		}

		// A new pod with the same name takes the ConfigMap over.
		successor := *p
		successor.Self.UID = "another"
		if err := successor.Waiting(t.Context()); err != nil {
			t.Error(err)
		}
		waiting, err = p.Core.CoreV1().ConfigMaps(testNamespace).Get(t.Context(), "federator-waiting-federator-1", metav1.GetOptions{})
		if err != nil || waiting.OwnerReferences[0].UID != "another" {
			t.Errorf("expected the new pod to own the ConfigMap, found %v, %v", waiting, err)
		}
		successor.DiskID = "emptied"
		if err := successor.Waiting(t.Context()); err != nil {
			t.Error(err)
		}
		waiting, err = p.Core.CoreV1().ConfigMaps(testNamespace).Get(t.Context(), "federator-waiting-federator-1", metav1.GetOptions{})
		if err != nil || waiting.Data[diskKey] != "emptied" {
			t.Errorf("expected the ConfigMap to name the pod's new disk, found %v, %v", waiting, err)
		}
		for range 2 { // the second call finds nothing to delete
			if err := p.Settled(t.Context()); err != nil {
				t.Error(err)
			}
		}
		left, err := p.Core.CoreV1().Secrets(testNamespace).List(t.Context(), metav1.ListOptions{})
		if err != nil || len(left.Items) > 0 {
			t.Errorf("expected no Secret to be left, found %d, %v", len(left.Items), err)
		}
	})
}

func TestAdmitStopsWhenCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := podOf("federator-1").Admit(ctx, func(string) {}); err == nil {
			t.Error("expected an error")
		}
	})
}

// A pod advertises its own IP (10.0.0.7 in podOf), its node's (192.0.2.1), or the host of its load balancer, for which it waits.
func TestAddressFollowsExposure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := podOf("federator-1")
		var known atomic.Bool
		time.AfterFunc(3*time.Minute, func() { known.Store(true) })
		p.Resolve = func(_ context.Context, host string) ([]string, error) {
			if host != "lb.example" || !known.Load() {
				return nil, errors.New("no such host")
			}
			return []string{"192.0.2.9"}, nil
		}
		for e, want := range map[Exposure]string{ByPod: "10.0.0.7", ByHostPort: "192.0.2.1"} {
			if host, err := p.Address(t.Context(), e, nil); host != want || err != nil {
				t.Errorf("%s: expected %s, found %s, %v", e, want, host, err)
			}
		}
		if _, err := p.Address(t.Context(), "nowhere", nil); err == nil || !strings.Contains(err.Error(), "hostport") {
			t.Errorf("expected an error that lists the exposures, found %v", err)
		}
		// The Service appears after one minute and gets a host name after two. The name resolves after three.
		service := &corev1.Service{ObjectMeta: meta("federator-1")}
		time.AfterFunc(time.Minute, func() {
			_, _ = p.Core.CoreV1().Services(testNamespace).Create(context.Background(), service, metav1.CreateOptions{})
		})
		time.AfterFunc(2*time.Minute, func() {
			service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{Hostname: "lb.example"}}
			_, _ = p.Core.CoreV1().Services(testNamespace).Update(context.Background(), service, metav1.UpdateOptions{})
		})
		began := time.Now()
		host, err := p.Address(t.Context(), ByLoadBalancer, func(string) {})
		if host != "lb.example" || err != nil || time.Since(began) < 3*time.Minute {
			t.Errorf("expected to wait for the load balancer and its name, found %s, %v after %v", host, err, time.Since(began))
		}
	})
}

// balancerService returns a Service with ports for the given protocols, and with external addresses.
func balancerService(name string, protocols []corev1.Protocol, hosts ...string) *corev1.Service {
	s := &corev1.Service{ObjectMeta: meta(name)}
	for _, p := range protocols {
		s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Protocol: p})
	}
	for _, h := range hosts {
		s.Status.LoadBalancer.Ingress = append(s.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: h})
	}
	return s
}

var tcp, udp = []corev1.Protocol{corev1.ProtocolTCP}, []corev1.Protocol{corev1.ProtocolUDP}

func TestGossipMayHaveALoadBalancerOfItsOwn(t *testing.T) {
	for name, test := range map[string]struct {
		services     []runtime.Object
		peer, gossip string
	}{
		"two addresses": {
			services: []runtime.Object{balancerService("federator-1", tcp, "192.0.2.5"),
				balancerService("federator-1-gossip", udp, "192.0.2.6")},
			peer:   "192.0.2.5",
			gossip: "192.0.2.6",
		},
		"one address": {
			services: []runtime.Object{balancerService("federator-1", tcp, "192.0.2.5"),
				balancerService("federator-1-gossip", udp, "192.0.2.5")},
			peer:   "192.0.2.5",
			gossip: "192.0.2.5",
		},
	} {
		p := podOf("federator-1", test.services...)
		mustNotWait := func(what string) { t.Errorf("%s: waits for %s", name, what) }
		peer, err := p.Address(t.Context(), ByLoadBalancer, mustNotWait)
		must.OK(t, err)
		gossip, err := p.GossipAddress(t.Context(), ByLoadBalancer, mustNotWait)
		must.OK(t, err)
		if peer != test.peer || gossip != test.gossip {
			t.Errorf("%s: expected %s and %s, found %s and %s", name, test.peer, test.gossip, peer, gossip)
		}
	}
	// Without load balancers, both protocols use the same host.
	for _, e := range []Exposure{ByPod, ByHostPort} {
		peer, _ := podOf("federator-1").Address(t.Context(), e, nil)
		if gossip, err := podOf("federator-1").GossipAddress(t.Context(), e, nil); gossip != peer || err != nil {
			t.Errorf("%s: got %s and %s, %v, want the same host", e, peer, gossip, err)
		}
	}
}

// While a load balancer has no usable address, Address reports what it waits for, with any failure in the Service's status. The
// test cancels the wait at the first report.
func TestAddressReportsPendingLoadBalancer(t *testing.T) {
	refusal := "MixedProtocol"
	refused := balancerService("federator-1", tcp, "192.0.2.5")
	refused.Status.LoadBalancer.Ingress[0].Ports = []corev1.PortStatus{{Port: 7443, Protocol: corev1.ProtocolTCP, Error: &refusal}}
	condition := func(kind string, status metav1.ConditionStatus) *corev1.Service {
		s := balancerService("federator-1", tcp)
		s.Status.Conditions = []metav1.Condition{{Type: kind, Status: status, Reason: "Because", Message: "of this"}}
		return s
	}
	for name, test := range map[string]struct {
		service *corev1.Service
		want    string
	}{
		"no conditions": {
			service: balancerService("federator-1", tcp),
			want:    "the load balancer of Service federator-1 to get an address",
		},
		"an error": {
			service: condition(corev1.LoadBalancerPortsError, metav1.ConditionTrue),
			want:    "to get an address (LoadBalancerPortsError Because: of this)",
		},
		"no error": {
			service: condition(corev1.LoadBalancerPortsError, metav1.ConditionFalse),
			want:    "the load balancer of Service federator-1 to get an address",
		},
		"another controller's condition is false": {
			service: condition("cilium.io/IPAMRequestSatisfied", metav1.ConditionFalse),
			want:    "(cilium.io/IPAMRequestSatisfied Because: of this)",
		},
		"a port that is refused": {service: refused, want: "to accept TCP, which it reports as failed: MixedProtocol"},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		var message string
		_, err := podOf("federator-1", test.service).Address(ctx, ByLoadBalancer, func(what string) {
			message = what
			cancel()
		})
		if err == nil || !strings.HasSuffix(message, test.want+"; for the provider's Events, run kubectl -n "+testNamespace+" describe service federator-1") {
			t.Errorf("%s: expected to wait for %q, found %q, %v", name, test.want, message, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	var message string
	_, _ = podOf("federator-1", balancerService("federator-1", tcp, "192.0.2.5")).GossipAddress(ctx, ByLoadBalancer,
		func(what string) {
			message = what
			cancel()
		})
	if !strings.HasPrefix(message, "the Service federator-1-gossip of type LoadBalancer") {
		t.Errorf("without a Service for gossip: got %q, want to wait for that Service", message)
	}
}

// Moved gets the addresses that the pod now advertises for TCP and UDP. It returns a new address only if the load balancer no
// longer has the advertised one.
func TestMovedOnlyWhenAddressIsLost(t *testing.T) {
	p := podOf("federator-1", balancerService("federator-1", tcp, "192.0.2.8", "192.0.2.5"),
		balancerService("federator-1-gossip", udp, "192.0.2.6"))
	// An empty result means that the load balancer still has the current address.
	for _, test := range []struct{ tcp, udp, wantTCP, wantUDP string }{
		{tcp: "192.0.2.5", udp: "192.0.2.6"},
		{tcp: "192.0.2.4", udp: "192.0.2.6", wantTCP: "192.0.2.8"},
		{tcp: "192.0.2.8", wantUDP: "192.0.2.6"},
	} {
		if peer, gossip := p.Moved(t.Context(), test.tcp, test.udp); peer != test.wantTCP || gossip != test.wantUDP {
			t.Errorf("%+v: found %q and %q", test, peer, gossip)
		}
	}
	if peer, gossip := podOf("federator-1").Moved(t.Context(), "192.0.2.5", "192.0.2.6"); peer+gossip != "" {
		t.Errorf("without Services: expected no new address, found %q and %q", peer, gossip)
	}
}

func TestZoneComesFromNode(t *testing.T) {
	for label, want := range map[string]string{"us-west-2a": "us-west-2a", "": "", "Zone_A!": ""} {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node-1", Labels: map[string]string{corev1.LabelTopologyZone: label}}}
		if zone, err := podOf("federator-0", node).Zone(t.Context()); zone != want || err != nil {
			t.Errorf("label %q: expected %q, found %q, %v", label, want, zone, err)
		}
	}
	if _, err := podOf("federator-0").Zone(t.Context()); err == nil {
		t.Error("expected an error for a node that is not there")
	}
}

// statefulSetWithReplicas returns a StatefulSet with the given number of replicas.
func statefulSetWithReplicas(replicas int32) *appsv1.StatefulSet {
	return &appsv1.StatefulSet{ObjectMeta: meta("federator"), Spec: appsv1.StatefulSetSpec{Replicas: &replicas}}
}

// A terminating pod is scaled down only if its ordinal is beyond a positive number of replicas.
func TestScaledDownIsFalseForRestart(t *testing.T) {
	deleted := statefulSetWithReplicas(0)
	now := metav1.Now()
	deleted.DeletionTimestamp = &now
	deleted.Finalizers = []string{"foregroundDeletion"}
	unset := statefulSetWithReplicas(0)
	unset.Spec.Replicas = nil
	for name, test := range map[string]struct {
		pod  string
		set  *appsv1.StatefulSet
		down bool
	}{
		"a restart":                        {pod: "federator-2", set: statefulSetWithReplicas(3), down: false},
		"from three to two":                {pod: "federator-2", set: statefulSetWithReplicas(2), down: true},
		"to none, which is a pause":        {pod: "federator-1", set: statefulSetWithReplicas(0), down: false},
		"the StatefulSet is being deleted": {pod: "federator-2", set: deleted, down: false},
		"spec.replicas is unset":           {pod: "federator-0", set: unset, down: false},
	} {
		if down, err := podOf(test.pod, test.set).ScaledDown(t.Context()); down != test.down || err != nil {
			t.Errorf("%s: expected %v, found %v, %v", name, test.down, down, err)
		}
	}
	if down, err := podOf("federator-2").ScaledDown(t.Context()); down || err != nil {
		t.Errorf("without a StatefulSet: got %v, %v, want false", down, err)
	}
}
