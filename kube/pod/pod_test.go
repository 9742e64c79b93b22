package pod

import (
	"context"
	"errors"
	"net/netip"
	"slices"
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
	whole := map[string]string{
		"POD_NAME":      "federator-12",
		"POD_NAMESPACE": testNamespace,
		"POD_UID":       "u",
		"NODE_NAME":     "n",
		"POD_IP":        "fd00::7",
		"HOST_IP":       "192.0.2.1",
	}
	self, err := FromEnvironment(func(k string) string { return whole[k] })
	if err != nil {
		t.Fatal(err)
	}
	if set, n, err := self.Ordinal(); set != "federator" || n != 12 || err != nil || self.IP.String() != "fd00::7" {
		t.Errorf("expected federator, 12 and fd00::7, found %s, %d, %v, %v", set, n, self.IP, err)
	}
	for name, bad := range map[string]string{"POD_NAME": "federator", "POD_UID": "", "POD_IP": "seven", "NODE_NAME": ""} {
		_, err := FromEnvironment(func(k string) string {
			if k == name {
				return bad
			}
			return whole[k]
		})
		if err == nil || !strings.Contains(err.Error(), "federator manifests") {
			t.Errorf("%s=%q: expected an error with a remedy, found %v", name, bad, err)
		}
	}
	if _, err := FromEnvironment(func(string) string { return "" }); err == nil || strings.Count(err.Error(), "\n") < 5 {
		t.Errorf("expected a line for each of the six variables, found %v", err)
	}
}

func TestFoundingIsOnlyForFirstPodAndOnlyOnce(t *testing.T) {
	good := map[string]string{TrustDomainKey: "acme.example", RecipientKey: "age1xyz\n"}
	withCreateBefore := func(end string) *corev1.ConfigMap {
		return &corev1.ConfigMap{ObjectMeta: meta(InitName), Data: map[string]string{TrustDomainKey: "a", RecipientKey: "b", "createBefore": end}}
	}
	for name, test := range map[string]struct {
		pod       string
		init      *corev1.ConfigMap
		want      *Founding
		wantError string
	}{
		"the first": {
			pod:  "federator-0",
			init: &corev1.ConfigMap{ObjectMeta: meta(InitName), Data: good},
			want: &Founding{"acme.example", "age1xyz"},
		},
		"the second":             {pod: "federator-1", init: &corev1.ConfigMap{ObjectMeta: meta(InitName), Data: good}, want: nil},
		"the tenth":              {pod: "federator-10", init: &corev1.ConfigMap{ObjectMeta: meta(InitName), Data: good}, want: nil},
		"before its time":        {pod: "federator-0", init: withCreateBefore("2999-01-01"), want: &Founding{"a", "b"}},
		"rebuilt after its date": {pod: "federator-0", init: withCreateBefore("2001-01-01"), want: nil},
		"rebuilt after its time": {pod: "federator-0", init: withCreateBefore("2001-01-01T12:00:00+02:00"), want: nil},
		"with an invalid time":   {pod: "federator-0", init: withCreateBefore("tomorrow"), want: nil, wantError: "createBefore: expected a date"},
		"nothing to found":       {pod: "federator-0", want: nil},
		"without a recovery key": {
			pod:       "federator-0",
			init:      &corev1.ConfigMap{ObjectMeta: meta(InitName), Data: map[string]string{TrustDomainKey: "acme.example"}},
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
		if err != nil || (found == nil) != (test.want == nil) || found != nil && *found != *test.want {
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

func TestAdmitWaitsForTokenAndReportsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := podOf("federator-1")
		var message []string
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
			if len(message) == 0 || message[len(message)-1] != what {
				message = append(message, what)
			}
		})
		if err != nil || admission.Token != "t0ken" || admission.Founding != nil {
			t.Fatalf("found %+v, %v", admission, err)
		}
		if len(message) != 2 || !strings.Contains(message[0], "Secret federator-join-federator-1") || !strings.Contains(message[1], `key "token"`) {
			t.Errorf("expected to hear of the Secret, then of its key, found %q", message)
		}
		waiting, err := p.Core.CoreV1().ConfigMaps(testNamespace).Get(t.Context(), "federator-waiting-federator-1", metav1.GetOptions{})
		if err != nil || waiting.Labels[WaitingLabel] == "" || waiting.OwnerReferences[0].UID != "uid-federator-1" {
			t.Errorf("expected a labelled ConfigMap that the pod owns, found %v, %v", waiting, err)
		}
		again := *p // a new pod with the same name
		again.Self.UID = "another"
		if err := again.Waiting(t.Context()); err != nil {
			t.Error(err)
		}
		if waiting, err = p.Core.CoreV1().ConfigMaps(testNamespace).Get(t.Context(), "federator-waiting-federator-1", metav1.GetOptions{}); err != nil || waiting.OwnerReferences[0].UID != "another" {
			t.Errorf("expected the new pod to own the ConfigMap, found %v, %v", waiting, err)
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
			services: []runtime.Object{balancerService("federator-1", tcp, "192.0.2.5"), balancerService("federator-1-gossip", udp, "192.0.2.6")},
			peer:     "192.0.2.5",
			gossip:   "192.0.2.6",
		},
		"one address": {
			services: []runtime.Object{balancerService("federator-1", tcp, "192.0.2.5"), balancerService("federator-1-gossip", udp, "192.0.2.5")},
			peer:     "192.0.2.5",
			gossip:   "192.0.2.5",
		},
		"older manifests": {
			services: []runtime.Object{balancerService("federator-1", slices.Concat(tcp, udp), "192.0.2.5")},
			peer:     "192.0.2.5",
			gossip:   "192.0.2.5",
		},
	} {
		p := podOf("federator-1", test.services...)
		unexpected := func(what string) { t.Errorf("%s: waits for %s", name, what) }
		peer, err := p.Address(t.Context(), ByLoadBalancer, unexpected)
		gossip, err2 := p.GossipAddress(t.Context(), ByLoadBalancer, unexpected)
		if peer != test.peer || gossip != test.gossip || err != nil || err2 != nil {
			t.Errorf("%s: expected %s and %s, found %s and %s, %v, %v", name, test.peer, test.gossip, peer, gossip, err, err2)
		}
	}
	for _, e := range []Exposure{ByPod, ByHostPort} {
		peer, _ := podOf("federator-1").Address(t.Context(), e, nil)
		if gossip, err := podOf("federator-1").GossipAddress(t.Context(), e, nil); gossip != peer || err != nil {
			t.Errorf("%s: found %s and %s, %v", e, peer, gossip, err)
		}
	}
}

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
		"nothing is known": {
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
		"a demand that failed": {
			service: condition("cilium.io/IPAMRequestSatisfied", metav1.ConditionFalse),
			want:    "(cilium.io/IPAMRequestSatisfied Because: of this)",
		},
		"a port that is refused": {service: refused, want: "to accept TCP, which it reports as failed: MixedProtocol"},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		var message string
		_, err := podOf("federator-1", test.service).Address(ctx, ByLoadBalancer, func(what string) { message = what; cancel() })
		if err == nil || !strings.HasSuffix(message, test.want+"; for the provider's Events, run kubectl -n "+testNamespace+" describe service federator-1") {
			t.Errorf("%s: expected to wait for %q, found %q, %v", name, test.want, message, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	var message string
	_, _ = podOf("federator-1", balancerService("federator-1", tcp, "192.0.2.5")).GossipAddress(ctx, ByLoadBalancer,
		func(what string) { message = what; cancel() })
	if !strings.HasPrefix(message, "the Service federator-1-gossip of type LoadBalancer") {
		t.Errorf("without a Service for gossip: found %q", message)
	}
}

func TestMovedOnlyWhenAddressIsLost(t *testing.T) {
	p := podOf("federator-1", balancerService("federator-1", tcp, "192.0.2.8", "192.0.2.5"), balancerService("federator-1-gossip", udp, "192.0.2.6"))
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
		t.Errorf("without Services: expected nothing to be known, found %q and %q", peer, gossip)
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

// setOf returns a StatefulSet with the given number of replicas.
func setOf(replicas int32) *appsv1.StatefulSet {
	return &appsv1.StatefulSet{ObjectMeta: meta("federator"), Spec: appsv1.StatefulSetSpec{Replicas: &replicas}}
}

func TestScaledDownIsFalseForRestart(t *testing.T) {
	deleted := setOf(0)
	now := metav1.Now()
	deleted.DeletionTimestamp, deleted.Finalizers = &now, []string{"foregroundDeletion"}
	unset := setOf(0)
	unset.Spec.Replicas = nil
	for name, test := range map[string]struct {
		pod  string
		set  *appsv1.StatefulSet
		down bool
	}{
		"a restart":                        {"federator-2", setOf(3), false},
		"from three to two":                {"federator-2", setOf(2), true},
		"to none, which is a pause":        {"federator-1", setOf(0), false},
		"the StatefulSet is being deleted": {"federator-2", deleted, false},
		"no number":                        {"federator-0", unset, false},
	} {
		if down, err := podOf(test.pod, test.set).ScaledDown(t.Context()); down != test.down || err != nil {
			t.Errorf("%s: expected %v, found %v, %v", name, test.down, down, err)
		}
	}
	if down, err := podOf("federator-2").ScaledDown(t.Context()); down || err != nil {
		t.Errorf("without a StatefulSet: found %v, %v", down, err)
	}
}
