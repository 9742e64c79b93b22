package provisioner

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
	metadatafake "k8s.io/client-go/metadata/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/secretreport"
	"github.com/federator/federator/kube/othermesh"
	"github.com/federator/federator/test/support/gatewaycluster"
)

const (
	shop, system = gatewaycluster.Namespace, "federator-system"
	httpListener = `{name: http, protocol: HTTP, port: 80}`
)

// harness runs a controller on a fake cluster, and receives its report.
type harness struct {
	*gatewaycluster.Cluster
	controller *Controller
	metadata   *metadatafake.FakeMetadataClient

	mu     sync.Mutex
	report secretreport.Report
}

func scenario(t *testing.T, test func(*harness)) {
	synctest.Test(t, func(t *testing.T) {
		scheme := metadatafake.NewTestScheme()
		h := &harness{Cluster: gatewaycluster.New(t)}
		h.Must(metav1.AddMetaToScheme(scheme))
		h.metadata = metadatafake.NewSimpleMetadataClient(scheme)
		h.Must(h.Core.Tracker().Add(&rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: ingress.ControllerRole, UID: "role"}}))
		h.putConfigMap(system, TrustConfigMap, map[string]string{"FEDERATOR_TRUST_DOMAIN": "acme.example", "FEDERATOR_PINS": "first"})
		var err error
		h.controller, err = New(Config{
			API: h, Core: h.Core, Watches: h.Core, Dynamic: h.Dynamic, Metadata: h.metadata, Report: h,
			Namespace: system, Cluster: "west", Image: "federator:1", EnvoyImage: "envoy:1", Log: slog.New(slog.DiscardHandler),
		})
		h.Must(err)
		h.Start(h.controller.Run)
		h.settle()
		test(h)
	})
}

func (h *harness) settle() { h.Pass(time.Second) }

func (h *harness) SetSecrets(secrets map[traffic.Name]*compile.Secret) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.report.Secrets = secrets
}

func (h *harness) SetStates(states map[compile.Key]*secretreport.State) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.report.States = states
}

func (h *harness) reported() secretreport.Report {
	h.settle()
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.report
}

// gateway applies the Gateway web.
func (h *harness) gateway(more string, listeners ...string) {
	h.Apply("Gateway", "web", fmt.Sprintf(`{gatewayClassName: federator, listeners: [%s], %s}`, strings.Join(listeners, ", "), more))
	h.settle()
}

func (h *harness) expectState(want string) {
	h.Helper()
	s := h.reported().States[compile.Key{Kind: compile.Gateway, Name: traffic.Name{Namespace: shop, Name: "web"}}]
	if got := fmt.Sprint(s.Addresses, " ", s.Reason, ": ", s.Message); !strings.Contains(got, want) {
		h.Fatalf("the state is %q, want %q", got, want)
	}
}

func (h *harness) putConfigMap(namespace, name string, data map[string]string) {
	client := h.Core.CoreV1().ConfigMaps(namespace)
	config := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}
	_, err := client.Update(h.Context(), config, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		_, err = client.Create(h.Context(), config, metav1.CreateOptions{})
	}
	h.Must(err)
}

func (h *harness) putSecret(namespace, name string, kind corev1.SecretType, data map[string][]byte) {
	meta := metav1.ObjectMeta{Namespace: namespace, Name: name, ResourceVersion: rand.Text()}
	resource := corev1.SchemeGroupVersion.WithResource("secrets")
	secret := &corev1.Secret{ObjectMeta: meta, Type: kind, Data: data}
	version := &metav1.PartialObjectMetadata{ObjectMeta: meta}
	if h.Core.Tracker().Update(resource, secret, namespace) == nil {
		h.Must(h.metadata.Tracker().Update(resource, version, namespace))
		return
	}
	h.Must(errors.Join(h.Core.Tracker().Create(resource, secret, namespace), h.metadata.Tracker().Create(resource, version, namespace)))
}

func (h *harness) expectSecrets(want string) {
	h.Helper()
	if got := fmt.Sprint(slices.SortedFunc(maps.Keys(h.reported().Secrets), traffic.Name.Compare)); got != want {
		h.Fatalf("the report has the Secrets %s, want %s", got, want)
	}
}

func (h *harness) deployment() *appsv1.Deployment {
	h.Helper()
	h.settle()
	d, err := h.Core.AppsV1().Deployments(shop).Get(h.Context(), "web-gateway", metav1.GetOptions{})
	h.Must(err)
	return d
}

func (h *harness) editDeployment(edit func(*appsv1.Deployment)) {
	d := h.deployment()
	edit(d)
	_, err := h.Core.AppsV1().Deployments(shop).Update(h.Context(), d, metav1.UpdateOptions{})
	h.Must(err)
}

func (h *harness) service() *corev1.Service {
	h.Helper()
	h.settle()
	s, err := h.Core.CoreV1().Services(shop).Get(h.Context(), "web-gateway", metav1.GetOptions{})
	h.Must(err)
	return s
}

func (h *harness) editService(edit func(*corev1.Service)) {
	s := h.service()
	edit(s)
	_, err := h.Core.CoreV1().Services(shop).Update(h.Context(), s, metav1.UpdateOptions{})
	h.Must(err)
}

func (h *harness) becomeReady(address string) {
	h.editService(func(s *corev1.Service) { s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: address}} })
	h.editDeployment(func(d *appsv1.Deployment) { d.Status.AvailableReplicas = 1 })
}

// writes returns the writes since the last call.
func (h *harness) writes() (all []string) {
	h.settle()
	for _, a := range h.Core.Actions() {
		if !slices.Contains([]string{"get", "list", "watch"}, a.GetVerb()) {
			all = append(all, a.GetVerb()+" "+a.GetResource().Resource)
		}
	}
	h.Core.ClearActions()
	return all
}

func (h *harness) expectWrites(want ...string) {
	h.Helper()
	if got := h.writes(); !slices.Equal(got, want) {
		h.Fatalf("the writes are %q, want %q", got, want)
	}
}

func TestAGatewayIsProgrammedOnceItHasAnAddressAndAPod(t *testing.T) {
	scenario(t, func(h *harness) {
		if owners := h.Get("GatewayClass", "federator").GetOwnerReferences(); len(owners) != 1 || owners[0].UID != "role" {
			h.Errorf("the class has the owners %v", owners)
		}
		h.writes()
		h.gateway("", httpListener)
		h.expectWrites("create serviceaccounts", "create configmaps", "create deployments", "create services")
		if d := h.deployment(); !metav1.IsControlledBy(d, h.Get("Gateway", "web")) || *d.Spec.Replicas != 2 {
			h.Errorf("found %+v", d)
		}
		h.expectState("[] AddressNotAssigned")
		h.editService(func(s *corev1.Service) {
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{Hostname: "lb.example"}}
		})
		h.expectState("[] Pending")
		h.editDeployment(func(d *appsv1.Deployment) {
			d.Status.Conditions = []appsv1.DeploymentCondition{{Type: appsv1.DeploymentReplicaFailure, Status: "True", Message: "exceeded quota"}}
		})
		h.expectState("NoResources: Deployment web-gateway cannot create pods: exceeded quota")
		h.becomeReady("10.0.0.1")
		h.expectState("[10.0.0.1] : ")
		h.SetStatus("Gateway", "web", h.Parse(`{addresses: [{value: 10.0.0.1}]}`))
		h.editDeployment(func(d *appsv1.Deployment) { d.Status = appsv1.DeploymentStatus{} })
		h.expectState("[10.0.0.1] Pending")
		h.writes()
		h.Pass(time.Minute)
		h.expectWrites()
	})
}

func TestListenersAndRootsChangeNoPod(t *testing.T) {
	scenario(t, func(h *harness) {
		const open = "allowedListeners: {namespaces: {from: Same}}"
		h.gateway(open, httpListener)
		h.editService(func(s *corev1.Service) { s.Spec.Ports[0].NodePort = 30080 })
		h.writes()
		h.gateway(open, httpListener, `{name: https, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: later}]}}`,
			`{name: status, protocol: HTTP, port: 27445}`)
		h.Apply("ListenerSet", "more", `{parentRef: {name: web}, listeners: [{name: db, protocol: TCP, port: 5432}]}`)
		h.Apply("ListenerSet", "other/more", `{parentRef: {name: web, namespace: shop}, listeners: [{name: db, protocol: TCP, port: 3306}]}`)
		h.expectWrites("update services", "update services")
		var ports []int32
		for _, p := range h.service().Spec.Ports {
			ports = append(ports, p.Port, p.NodePort)
		}
		if !slices.Equal(ports, []int32{80, 30080, 443, 0, 5432, 0}) {
			h.Errorf("the ports and node ports are %v", ports)
		}
		h.putConfigMap(system, TrustConfigMap, map[string]string{"FEDERATOR_TRUST_DOMAIN": "acme.example", "FEDERATOR_PINS": "first,second"})
		h.expectWrites("update configmaps", "update configmaps")
	})
}

func TestOnlyTheControllersOwnFieldsAreRestoredOrRemoved(t *testing.T) {
	scenario(t, func(h *harness) {
		h.gateway(`infrastructure: {labels: {team: a, gateway.networking.k8s.io/gateway-name: other}, annotations: {cost: low}}`, httpListener)
		if s := h.service(); s.Labels["team"] != "a" || s.Annotations["cost"] != "low" || s.Labels["gateway.networking.k8s.io/gateway-name"] != "web" {
			h.Errorf("found %v and %v", s.Labels, s.Annotations)
		}
		h.editService(func(s *corev1.Service) { s.Annotations["cloud"] = "its own" })
		h.editDeployment(func(d *appsv1.Deployment) {
			d.Spec.Replicas = new(int32(7))
			d.Spec.Template.Annotations[restartAnnotation] = "now"
			d.Spec.Template.Spec.Containers[0].Image = "another"
		})
		if image := h.deployment().Spec.Template.Spec.Containers[0].Image; image != "envoy:1" {
			h.Errorf("the image stays %s", image)
		}
		h.gateway("", httpListener)
		if s := h.service(); s.Labels["team"]+s.Annotations["cost"] != "" || s.Annotations["cloud"] == "" {
			h.Errorf("found %v and %v", s.Labels, s.Annotations)
		}
		d := h.deployment()
		if pod := d.Spec.Template; *d.Spec.Replicas != 7 || pod.Labels["team"] != "" || !maps.Equal(pod.Annotations, map[string]string{restartAnnotation: "now", "linkerd.io/inject": "disabled"}) {
			h.Errorf("found %d replicas with %+v", *d.Spec.Replicas, pod.ObjectMeta)
		}
	})
}

func TestAGatewayCannotAskForAnotherMesh(t *testing.T) {
	scenario(t, func(h *harness) {
		h.gateway(`infrastructure: {labels: {sidecar.istio.io/inject: "true", istio.io/dataplane-mode: ambient}, `+
			`annotations: {linkerd.io/inject: enabled}}`, httpListener)
		if mesh := othermesh.Capturing(nil, &corev1.Pod{ObjectMeta: h.deployment().Spec.Template.ObjectMeta}); mesh != "" {
			h.Errorf("%s captures the pods", mesh)
		}
	})
}

func TestSourceRangesReachTheSpecOfTheService(t *testing.T) {
	scenario(t, func(h *harness) {
		expect := func(want ...string) {
			if got := h.service().Spec.LoadBalancerSourceRanges; !slices.Equal(got, want) {
				h.Errorf("expected the source ranges %q, found %q", want, got)
			}
		}
		annotate := func(ranges string) {
			h.gateway(`infrastructure: {annotations: {`+corev1.AnnotationLoadBalancerSourceRangesKey+`: "`+ranges+`"}}`, httpListener)
		}
		annotate("10.0.0.0/8, 192.0.2.0/24")
		expect("10.0.0.0/8", "192.0.2.0/24")
		annotate("10.0.0.0/8")
		expect("10.0.0.0/8")
		h.editService(func(s *corev1.Service) {
			s.Spec.LoadBalancerSourceRanges = append(s.Spec.LoadBalancerSourceRanges, "0.0.0.0/0")
		})
		expect("10.0.0.0/8")
		h.gateway("", httpListener)
		expect()
		h.editService(func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"} })
		h.settle() // unlike an API server, the fake one would accept an update from a stale cache
		h.gateway("infrastructure: {labels: {team: a}}", httpListener)
		expect("192.0.2.0/24")
	})
}

func TestAnObjectOfAnotherOwnerIsNeverUsedOrChanged(t *testing.T) {
	labelled := map[string]string{ingress.ManagedByLabel: ingress.ComponentName}
	for kind, foreign := range map[string]runtime.Object{
		"ServiceAccount": &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: shop, Name: "web-gateway"}},
		"Deployment":     &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: shop, Name: "web-gateway", Labels: labelled}},
		"Service":        &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: shop, Name: "web-gateway"}},
	} {
		scenario(t, func(h *harness) {
			h.Must(h.Core.Tracker().Add(foreign))
			h.writes()
			h.gateway("", httpListener)
			h.expectState("NoResources: " + kind + " web-gateway exists, and does not belong to this Gateway")
			resource := strings.ToLower(kind) + "s"
			for _, write := range h.writes() {
				if strings.HasSuffix(write, " "+resource) || kind == "ServiceAccount" {
					h.Errorf("beside a foreign %s: %s", kind, write)
				}
			}
			version := corev1.SchemeGroupVersion
			if kind == "Deployment" {
				version = appsv1.SchemeGroupVersion
			}
			h.Must(h.Core.Tracker().Delete(version.WithResource(resource), shop, "web-gateway"))
			h.Pass(2 * retryAfter)
			h.expectState("AddressNotAssigned")
		})
	}
}

func TestGatewaysThatAreNotOursGetNothing(t *testing.T) {
	scenario(t, func(h *harness) {
		h.Apply("GatewayClass", "istio", `{controllerName: istio.io/gateway}`)
		h.writes()
		h.Apply("Gateway", "theirs", `{gatewayClassName: istio, listeners: [`+httpListener+`]}`)
		h.Apply("Gateway", "federator", `{gatewayClassName: federator, listeners: [`+httpListener+`]}`) // its account is reserved
		h.expectWrites()
		h.gateway("", httpListener)
		h.writes()
		h.Apply("Gateway", "web", `{gatewayClassName: typo, listeners: [`+httpListener+`]}`)
		h.expectWrites()
		h.Apply("Gateway", "web", `{gatewayClassName: istio, listeners: [`+httpListener+`]}`)
		h.expectWrites("delete deployments", "delete services", "delete configmaps", "delete serviceaccounts")
	})
}

func TestParametersOfTheGatewayOverrideThoseOfItsClass(t *testing.T) {
	scenario(t, func(h *harness) {
		const own = `infrastructure: {parametersRef: {group: "", kind: ConfigMap, name: own}}`
		h.putConfigMap(system, "all", map[string]string{"replicas": "3", "memoryLimit": "2Gi", "serviceType": "NodePort"})
		h.Apply("GatewayClass", "federator", `{controllerName: federator.dev/gateway, parametersRef: {group: "", kind: ConfigMap, name: all}}`)
		h.gateway(own, httpListener)
		h.expectState("InvalidParameters: parametersRef: ConfigMap shop/own does not exist")
		h.putConfigMap(shop, "own", map[string]string{"replicas": "5", "serviceType": "ClusterIP"})
		before := h.deployment()
		if *before.Spec.Replicas != 5 || before.Spec.Template.Spec.Containers[0].Resources.Limits.Memory().String() != "2Gi" {
			h.Errorf("found %+v", before.Spec)
		}
		h.editService(func(s *corev1.Service) { s.Spec.ClusterIPs = []string{"10.96.0.7"} })
		for key, value := range map[string]string{
			"replica": "1", "replicas": "-1", "cpuRequest": "1e999999999", "serviceType": "ExternalName",
			"nodeSelector": "a", "tolerations": "a=b", "imagePullSecrets": strings.Repeat("a,", maxParameter),
		} {
			h.putConfigMap(shop, "own", map[string]string{key: value})
			h.expectState("[10.96.0.7] InvalidParameters: ConfigMap shop/own: " + key)
		}
		if !reflect.DeepEqual(h.deployment(), before) {
			h.Error("invalid parameters have changed the Deployment")
		}
	})
}

func TestAStaticAddressMustBeThatOfTheLoadBalancer(t *testing.T) {
	scenario(t, func(h *harness) {
		h.gateway("addresses: [{value: 10.0.0.1}]", httpListener)
		//lint:ignore SA1019 a Gateway's address has no other portable field
		if s := h.service(); s.Spec.LoadBalancerIP != "10.0.0.1" || len(s.Spec.ExternalIPs) > 0 {
			h.Errorf("found %+v", s.Spec)
		}
		h.expectState("AddressNotAssigned")
		h.becomeReady("10.0.0.2")
		h.expectState("AddressNotUsable")
		h.becomeReady("10.0.0.1")
		h.expectState("[10.0.0.1] : ")
		h.gateway("addresses: [{value: 10.0.0.1}, {value: 10.0.0.3}]", httpListener)
		h.expectState("AddressNotUsable: the load balancer of Service web-gateway does not have 10.0.0.3")
	})
}

func TestOnlyTheSecretsThatMayBeUsedAreReadAndReported(t *testing.T) {
	scenario(t, func(h *harness) {
		listener := func(name, ref string) string {
			return fmt.Sprintf(`{name: %[1]s, hostname: %[1]s.example, protocol: HTTPS, port: 443, tls: {certificateRefs: [{%s}]}}`, name, ref)
		}
		for _, name := range []string{"shop/own", "shop/unused", "shop/theirs", "vault/shared", "other/set"} {
			namespace, rest, _ := strings.Cut(name, "/")
			h.putSecret(namespace, rest, corev1.SecretTypeTLS, h.KeyPair())
		}
		h.putSecret(shop, "keys", corev1.SecretTypeOpaque, map[string][]byte{"alice": []byte("0123456789abcdef")})
		h.putSecret(shop, "token", corev1.SecretTypeServiceAccountToken, map[string][]byte{"token": []byte("0123456789abcdef")})
		h.Apply("Gateway", "theirs", `{gatewayClassName: istio, listeners: [`+listener("a", "name: theirs")+`]}`)
		h.Apply("ListenerSet", "other/set", `{parentRef: {name: web, namespace: shop}, listeners: [`+listener("c", "name: set")+`]}`)
		h.gateway("", listener("a", "name: own"), listener("b", "name: shared, namespace: vault"))
		h.expectSecrets("[shop/own]")
		for _, a := range h.Core.Actions() {
			if get, ok := a.(clienttesting.GetAction); a.GetResource().Resource == "secrets" && (!ok || get.GetName() != "own") {
				h.Errorf("the controller has made the request %v", a)
			}
		}

		h.Apply("ReferenceGrant", "vault/grant", `{from: [{group: gateway.networking.k8s.io, kind: Gateway, namespace: shop}], to: [{group: "", kind: Secret}]}`)
		h.Apply("EdgePolicy", "keys", `{targetRefs: [{kind: HTTPRoute, name: api}], apiKeys: {sources: [{secret: keys}, {secret: token}]}}`)
		h.expectSecrets("[shop/keys shop/own shop/token vault/shared]")
		renewed := h.KeyPair()
		h.putSecret(shop, "own", corev1.SecretTypeTLS, renewed)
		data := func(name string) map[string][]byte {
			return h.reported().Secrets[traffic.Name{Namespace: shop, Name: name}].Data
		}
		if !reflect.DeepEqual(data("own"), renewed) || len(data("keys")) != 1 || len(data("token")) != 0 {
			h.Error("expected the renewed key pair, the API key, and nothing of the token")
		}

		h.Delete("ReferenceGrant", "vault/grant")
		h.Delete("EdgePolicy", "keys")
		h.expectSecrets("[shop/keys shop/own shop/token vault/shared]")
		h.Pass(linger + retryAfter)
		h.expectSecrets("[shop/own]")

		h.Core.PrependReactor("get", "secrets", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("outage") })
		h.putSecret(shop, "own", corev1.SecretTypeTLS, h.KeyPair())
		h.Pass(2 * linger)
		if !reflect.DeepEqual(data("own"), renewed) {
			h.Error("a Secret that cannot be read has lost its content")
		}
	})
}

func TestOnlyATokenOfTheReplicasForTheControllerIsAccepted(t *testing.T) {
	scenario(t, func(h *harness) {
		replicas := authenticationv1.UserInfo{Username: "system:serviceaccount:federator-system:federator"}
		tokens := map[string]authenticationv1.TokenReviewStatus{
			"good":           {Authenticated: true, User: replicas, Audiences: []string{ingress.ComponentName}},
			"other audience": {Authenticated: true, User: replicas},
			"other account":  {Authenticated: true, Audiences: []string{ingress.ComponentName}},
			"expired":        {User: replicas, Audiences: []string{ingress.ComponentName}},
		}
		h.Core.PrependReactor("create", "tokenreviews", func(a clienttesting.Action) (bool, runtime.Object, error) {
			review := a.(clienttesting.CreateAction).GetObject().(*authenticationv1.TokenReview)
			return true, &authenticationv1.TokenReview{Status: tokens[review.Spec.Token]}, nil
		})
		for token := range tokens {
			if err := h.controller.Authenticate(h.Context(), token); (err == nil) != (token == "good") {
				h.Errorf("%s: %v", token, err)
			}
		}
	})
}

func TestEveryGatewayNameGivesValidAndDistinctNames(t *testing.T) {
	seen := map[string]bool{}
	for _, name := range []string{"web", "a.b", "a-b", "1st", strings.Repeat("a", 56), strings.Repeat("a", 57), strings.Repeat("a.", 120) + "a"} {
		object := objectName(name)
		if errs := append(validation.IsDNS1035Label(object), content.IsLabelValue(labelValue(name))...); len(errs) > 0 || seen[object] {
			t.Errorf("%s gives %s: %v", name, object, errs)
		}
		seen[object] = true
	}
}

func FuzzParameters(f *testing.F) {
	for key := range new(defaultParameters()).setters() {
		f.Add(key, "1")
	}
	f.Add("memoryLimit", "999999999999.999Gi")
	f.Add("nodeSelector", "a=b,example.com/c=d")
	f.Fuzz(func(t *testing.T, key, value string) {
		p := defaultParameters()
		if p.read(map[string]string{key: value}) != nil {
			return
		}
		if p.concurrency < 1 || p.drainSeconds < 1 || p.resources.Requests.Cpu().Sign() < 0 || p.resources.Limits.Memory().Sign() < 0 {
			t.Errorf("%s=%q gives %+v", key, value, p)
		}
	})
}
