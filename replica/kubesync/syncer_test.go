package kubesync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	clienttesting "k8s.io/client-go/testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/secretreport"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/replica/objectsync"
	"github.com/federator/federator/test/support/gatewaycluster"
)

var web = traffic.Name{Namespace: gatewaycluster.Namespace, Name: "web"}

// harness runs a Syncer on a fake cluster with the Gateway, the HTTPRoute and the Service web. It plays the controller.
type harness struct {
	*gatewaycluster.Cluster
	syncer   *Syncer
	policies objectsync.Local
	report   secretreport.Report

	following, controllerDown atomic.Bool
	// bundleVersion replaces the supported version of the CRD of Gateways.
	bundleVersion atomic.Pointer[string]
}

func (h *harness) crd(_ context.Context, name string) (*metav1.ObjectMeta, error) {
	version := "v1.5.1"
	if other := h.bundleVersion.Load(); other != nil && name == "gateways.gateway.networking.k8s.io" {
		version = *other
	}
	return &metav1.ObjectMeta{Annotations: map[string]string{"gateway.networking.k8s.io/bundle-version": version}}, nil
}

const routeToWeb = `{parentRefs: [{name: web}], rules: [{backendRefs: [{name: web, port: 80}]}]}`

// starting is a scenario without the controller's first report.
func starting(t *testing.T, missing []string, test func(*harness)) {
	synctest.Test(t, func(t *testing.T) {
		h := &harness{Cluster: gatewaycluster.New(t, missing...)}
		h.Must(h.Core.Tracker().Add(&corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Namespace: web.Namespace, Name: web.Name},
			Spec:       corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80, Protocol: corev1.ProtocolTCP}}},
		}))
		h.Apply("GatewayClass", "federator", `{controllerName: federator.dev/gateway}`)
		h.Apply("Gateway", "web", `{gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 80}]}`)
		h.Apply("HTTPRoute", "web", routeToWeb)
		core := informers.NewSharedInformerFactory(h.Core, 0)
		var err error
		h.syncer, err = New(Config{
			CRD: h.crd,
			API: h, Client: h.Dynamic, Core: core, Cluster: "west", Store: compile.New(compile.Config{Cluster: "west"}),
			Leading: func() bool { return !h.following.Load() }, ControllerFault: h.fault, Log: slog.New(slog.DiscardHandler),
		})
		h.Must(err)
		local := localcatalog.New(localcatalog.Config{Region: "west", Cluster: "west", Federation: catalog.New("west", "west")})
		local.SetReady()
		h.policies = h.syncer.Policies(local)
		h.policies.SetObjects(localcatalog.Objects{})
		h.Start(func(ctx context.Context) error {
			core.Start(ctx.Done())
			defer core.Shutdown()
			return h.syncer.Run(ctx)
		})
		h.settle()
		test(h)
	})
}

func scenario(t *testing.T, test func(*harness)) {
	starting(t, nil, func(h *harness) {
		h.reportState(compile.Deployment{Addresses: []string{"10.0.0.1"}})
		test(h)
	})
}

func (h *harness) settle() { h.Pass(100 * time.Millisecond) }

func (h *harness) fault() (time.Time, error) {
	if h.controllerDown.Load() {
		return time.Time{}, errors.New("it is down")
	}
	return time.Time{}, nil
}

func (h *harness) reportState(state compile.Deployment) {
	key := compile.Key{Kind: compile.Gateway, Name: web}
	h.report.States = map[compile.Key]*secretreport.State{key: {UID: h.Get("Gateway", "web").GetUID(), Deployment: state}}
	h.reportSecret("")
}

// reportSecret adds a key pair to the report, unless the name is empty.
func (h *harness) reportSecret(name string) {
	secrets := map[traffic.Name]*compile.Secret{}
	maps.Copy(secrets, h.report.Secrets)
	if name != "" {
		secrets[traffic.Name{Namespace: web.Namespace, Name: name}] = &compile.Secret{Type: "kubernetes.io/tls", Data: h.KeyPair()}
	}
	h.report.Secrets = secrets
	h.syncer.Receive(h.report)
	h.settle()
}

func (h *harness) status(kind, name string) fields {
	h.settle()
	status, _ := h.Get(kind, name).Object["status"].(fields)
	return status
}

// expect checks that an object has conditions that begin with each text, at any level of its status.
func (h *harness) expect(kind, name string, want ...string) {
	h.Helper()
	status := h.status(kind, name)
	var got []string
	for _, holder := range slices.Concat([]fields{status}, listOf(status, "parents"), listOf(status, "ancestors"), listOf(status, "listeners")) {
		for _, c := range listOf(holder, "conditions") {
			got = append(got, fmt.Sprintf("%v %v=%v %v: %v", c["observedGeneration"], c["type"], c["status"], c["reason"], c["message"]))
		}
	}
	for _, text := range want {
		if !slices.ContainsFunc(got, func(c string) bool { return strings.HasPrefix(c, text) }) {
			h.Fatalf("%s %s has the conditions %q, want %q", kind, name, got, text)
		}
	}
}

// statusWrites returns their number since the last call.
func (h *harness) statusWrites() (n int) {
	h.settle()
	for _, a := range h.Dynamic.Actions() {
		if a.GetSubresource() == "status" {
			n++
		}
	}
	h.Dynamic.ClearActions()
	return n
}

func TestNothingIsServedOrWrittenBeforeTheFirstReport(t *testing.T) {
	starting(t, nil, func(h *harness) {
		h.Pass(time.Hour)
		if h.syncer.Store.Ready() || h.statusWrites() > 0 {
			h.Fatal("the replica has acted without the controller")
		}
		h.reportState(compile.Deployment{Addresses: []string{"10.0.0.1"}})
		h.expect("Gateway", "web", "1 Accepted=True", "1 Programmed=True")
		h.expect("HTTPRoute", "web", "1 Accepted=True", "1 ResolvedRefs=True")
		h.expect("GatewayClass", "federator", "1 Accepted=True")
		if find(listOf(h.status("GatewayClass", "federator"), "supportedFeatures"), "name", "HTTPRoute") == nil {
			h.Error("the class lacks its features")
		}
		if n := h.statusWrites(); n != 3 {
			h.Errorf("%d writes for three objects", n)
		}
		h.Pass(time.Hour)
		h.reportState(compile.Deployment{Addresses: []string{"10.0.0.1"}})
		if n := h.statusWrites(); n > 0 {
			h.Errorf("%d writes without a change", n)
		}
	})
}

func TestOnlyKindsOfTheGatewayAPIMayBeMissing(t *testing.T) {
	starting(t, []string{"tcproutes", "edgepolicies"}, func(h *harness) {
		h.reportState(compile.Deployment{})
		h.Pass(time.Hour)
		if h.syncer.Store.Ready() {
			h.Fatal("routes are served without their policies")
		}
		h.SetMissing("tcproutes")
		h.Pass(2 * time.Minute)
		h.expect("HTTPRoute", "web", "1 Accepted=True")
		h.SetMissing()
		h.Apply("TCPRoute", "db", routeToWeb)
		h.Pass(2 * time.Minute)
		h.expect("TCPRoute", "db", "1 Accepted=False")
	})
}

func TestTheEntriesOfOtherControllersStayAsTheyAre(t *testing.T) {
	scenario(t, func(h *harness) {
		mesh := h.Parse(`{controllerName: federator.dev/mesh, parentRef: {kind: Service, name: web}, conditions: [{type: Accepted, status: "True"}]}`)
		istio := h.Parse(`{controllerName: istio.io/gateway, parentRef: {name: web}, futureField: 1}`)
		own := listOf(h.status("HTTPRoute", "web"), "parents")[0]
		expect := func(want ...any) {
			h.Helper()
			if got := h.status("HTTPRoute", "web")["parents"]; !reflect.DeepEqual(got, append([]any{}, want...)) {
				h.Fatalf("got %v, want %v", got, want)
			}
		}
		h.Pass(time.Minute)
		h.SetStatus("HTTPRoute", "web", fields{"parents": []any{mesh, own, istio}})
		expect(mesh, own, istio)

		h.SetStatus("HTTPRoute", "web", fields{"parents": []any{istio, mesh}})
		h.expect("HTTPRoute", "web", "1 ResolvedRefs=True")
		h.Apply("HTTPRoute", "web", `{parentRefs: [{name: elsewhere}]}`)
		expect(istio, mesh)

		full := slices.Repeat([]any{istio}, maxParents)
		h.SetStatus("HTTPRoute", "web", fields{"parents": full})
		h.Apply("HTTPRoute", "web", routeToWeb)
		expect(full...)
	})
}

func TestConditionsKeepTheirTimeAndTheirForeignNeighbours(t *testing.T) {
	scenario(t, func(h *harness) {
		status := h.status("Gateway", "web")
		status["conditions"] = append(status["conditions"].([]any), h.Parse(`{type: example.com/Protected, status: "True", observedGeneration: 1}`))
		h.SetStatus("Gateway", "web", status)
		h.Pass(time.Minute)
		h.reportState(compile.Deployment{Reason: "Pending", Message: "no pod"})
		h.expect("Gateway", "web", "1 Programmed=False Pending: no pod", "1 example.com/Protected=True")
		for name, changed := range map[string]bool{"Accepted": false, "Programmed": true} {
			before, after := find(listOf(status, "conditions"), "type", name), find(listOf(h.status("Gateway", "web"), "conditions"), "type", name)
			if (before["lastTransitionTime"] != after["lastTransitionTime"]) != changed {
				h.Errorf("%v became %v", before, after)
			}
		}
	})
}

func TestAGatewayWithInvalidParametersStaysServed(t *testing.T) {
	scenario(t, func(h *harness) {
		h.reportState(compile.Deployment{Reason: "InvalidParameters", Message: "a typo"})
		h.expect("Gateway", "web", "1 Accepted=False InvalidParameters: a typo", "1 Programmed=False Invalid")
		if h.syncer.Store.Gateway(web) == nil {
			h.Error("it is not served")
		}
	})
}

func TestTheStateOfADeletedGatewayDoesNotPassToItsSuccessor(t *testing.T) {
	scenario(t, func(h *harness) {
		h.Delete("Gateway", "web")
		h.Apply("Gateway", "web", `{gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 80}]}`)
		h.expect("Gateway", "web", "1 Programmed=False Pending")
	})
}

func TestOnlyTheWriterWritesAndItRetries(t *testing.T) {
	scenario(t, func(h *harness) {
		h.following.Store(true)
		h.Pass(2 * time.Second)
		h.statusWrites()
		h.Apply("HTTPRoute", "web", strings.Replace(routeToWeb, "port: 80", "port: 81", 1))
		if n := h.statusWrites(); n > 0 {
			h.Fatalf("a follower has written %d statuses", n)
		}
		failures := 3
		h.Dynamic.PrependReactor("update", "httproutes", func(clienttesting.Action) (bool, runtime.Object, error) {
			failures--
			return failures >= 0, nil, errors.New("outage")
		})
		h.following.Store(false)
		h.Pass(5 * time.Second)
		h.expect("HTTPRoute", "web", "2 ResolvedRefs=False")
	})
}

func TestAListenerKeepsItsCertificateUntilTheNextOneIsReported(t *testing.T) {
	scenario(t, func(h *harness) {
		use := func(secret string) {
			h.Apply("Gateway", "web", `{gatewayClassName: federator, listeners: [{name: a, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: `+secret+`}]}}]}`)
			h.settle()
		}
		expect := func(want string) {
			h.Helper()
			var got []ingress.Certificate
			for _, port := range h.syncer.Store.Gateway(web).Ports {
				got = port.Listeners[0].Certificates
			}
			if len(got) != 1 || got[0].Secret.Name != want {
				h.Fatalf("the listener has %v, want %s", got, want)
			}
		}
		h.reportSecret("first")
		use("first")
		expect("first")
		use("second")
		expect("first")
		h.reportSecret("second")
		expect("second")

		h.controllerDown.Store(true)
		use("absent")
		h.Apply("EdgePolicy", "keys", `{targetRefs: [{kind: HTTPRoute, name: web}], apiKeys: {sources: [{secret: keys}]}}`)
		h.Pass(time.Minute)
		expect("second")
		h.expect("EdgePolicy", "keys", "1 Accepted=False")
		h.controllerDown.Store(false)
		h.Pass(secretWait)
		h.expect("Gateway", "web", "4 ResolvedRefs=False InvalidCertificateRef")
	})
}

func (h *harness) rule() *ingress.Rule {
	h.settle()
	return h.syncer.Store.Gateway(web).Ports[0].Listeners[0].Hosts[0].Rules[0]
}

func TestAnEdgePolicyWithAnUnknownFieldFailsItsRoute(t *testing.T) {
	scenario(t, func(h *harness) {
		h.Apply("EdgePolicy", "p", `{targetRefs: [{kind: HTTPRoute, name: web}], maxBodyBytes: 1000}`)
		h.expect("EdgePolicy", "p", "1 Accepted=True")
		h.Apply("EdgePolicy", "p", `{targetRefs: [{kind: HTTPRoute, name: web}], compression: {}, passkeys: {}}`)
		h.expect("EdgePolicy", "p", "2 Accepted=False")
		if h.rule().Failure == "" {
			h.Error("the route is public")
		}
	})
}

func TestATrafficPolicyReachesTheRouteOfAGateway(t *testing.T) {
	scenario(t, func(h *harness) {
		policy := traffic.Decode(traffic.Stored{
			Kind: traffic.TrafficPolicy.StoredFromClusterAs(), Name: "west/shop/p",
			Spec: []byte(`{"spec": {"targetRefs": [{"kind": "HTTPRoute", "name": "web"}], "retry": {"attempts": 3}}}`),
		})
		h.policies.SetObjects(localcatalog.Objects{Traffic: []*traffic.Object{policy}})
		verdicts := h.policies.TrafficStatuses()
		if h.rule().Policy.Retry == nil || len(verdicts) != 1 || verdicts[0].Acceptance.Reason != traffic.Accepted {
			h.Fatalf("found %+v, and the verdicts %v", h.rule().Policy, verdicts)
		}
		h.policies.SetObjects(localcatalog.Objects{})
		if h.rule().Policy.Retry != nil {
			h.Error("the deleted policy still applies")
		}
	})
}

func TestSupportedVersion(t *testing.T) {
	scenario(t, func(h *harness) {
		h.expect("GatewayClass", "federator", "1 SupportedVersion=True")
		for version, want := range map[string]string{"v1.8.0": "False", "v1.7.9": "True", "v1.6.3": "True", "": "False", "v2.0.0": "False"} {
			h.bundleVersion.Store(&version)
			h.Pass(2 * versionsEvery)
			h.expect("GatewayClass", "federator", "1 Accepted=True", "1 SupportedVersion="+want)
		}
	})
}

func TestListenerWithAnUnknownFieldServesNoRoute(t *testing.T) {
	scenario(t, func(h *harness) {
		h.Apply("Gateway", "web", `{gatewayClassName: federator, listeners: [
			{name: all, protocol: HTTP, port: 80},
			{name: admin, protocol: HTTP, port: 80, hostname: admin.example.com, filters: {requests: [{type: ExternalAuth}]}}]}`)
		h.expect("Gateway", "web", "2 Accepted=False UnsupportedValue: this release of federator does not support the field listeners[1].filters")
		routed := map[string]bool{}
		for _, l := range h.syncer.Store.Gateway(web).Ports[0].Listeners {
			routed[l.Hostname] = len(l.Hosts) > 0
		}
		// Without a listener of its own, the host would get the route of the other listener.
		if want := map[string]bool{"": true, "admin.example.com": false}; !maps.Equal(routed, want) {
			h.Errorf("the host names with routes are %v, want %v", routed, want)
		}
	})
}
