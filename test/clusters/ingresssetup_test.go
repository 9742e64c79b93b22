//go:build e2e && linux

package clusters

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/must"
)

const shopHost = "shop.example.com"

// ingressStory is an installation with the Gateway public, in a namespace with the Service web.
type ingressStory struct {
	space
	f       *federation
	address string
}

func ingressFromInstallationToRemoval(t *testing.T, f *federation, c *cluster) {
	f.installIngress(t, c)
	s := &ingressStory{space: c.plainSpace(t, "shop"), f: f}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"the Gateway API is installed later", s.start},
		{"a new listener and a renewed certificate restart no pod", s.addHTTPS},
		{"policies apply, and get their status", s.policies},
		{"an object of another owner is left alone", s.conflict},
		{"replacing the pods fails no request", s.replacePods},
		{"the Gateway works without the controller, also when the replica restarts", s.withoutController},
		{"ingress is turned off, and federator is removed", s.remove},
	} {
		t.Log(step.name)
		step.run()
	}
}

// applyExample applies the first example of a section of the manual.
func (s *ingressStory) applyExample(heading string) {
	s.Helper()
	page, err := os.ReadFile(root + "/docs/ingress/set-up.md")
	must.OK(s.T, err)
	_, section, _ := strings.Cut(string(page), "\n### "+heading+"\n")
	_, example, _ := strings.Cut(section, "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	for object := range strings.SplitSeq(example, "---\n") {
		must.OK(s.T, s.tryApply(object))
	}
}

func (s *ingressStory) kubectl(args ...string) string {
	s.Helper()
	out, err := s.f.world.Kubectl(s.Context(), s.name, append([]string{"--namespace", s.namespace}, args...)...)
	must.OK(s.T, err)
	return out
}

// prints waits until the output of kubectl has a text.
func (s *ingressStory) prints(want string, args ...string) {
	s.Helper()
	eventually(s.T, time.Minute, fmt.Sprint(args, " to print ", want), func(context.Context) error {
		if out := s.kubectl(args...); !strings.Contains(out, want) {
			return fmt.Errorf("found %q", out)
		}
		return nil
	})
}

// reports waits until check reports a problem.
func (s *ingressStory) reports(code string) {
	s.Helper()
	eventually(s.T, time.Minute, "check to report "+code, func(ctx context.Context) error {
		if out, _ := s.f.federator(ctx, "check", "--context", s.context, "-o", "json"); !strings.Contains(out, `"`+code+`"`) { // it exits with an error
			return fmt.Errorf("found %s", out)
		}
		return nil
	})
}

func (s *ingressStory) start() {
	s.reports("ingress-crds")
	must.OK(s.T, s.installGatewayAPI(s.Context(), "standard"))
	s.useSmallGateways(s.T)
	(&shop{s.T, s.f, s.namespace}).run(s.cluster, "web", 1)
	s.kubectl("rollout", "status", "deployment/web-"+s.name, "--timeout=2m")
	s.kubectl("label", "namespace", s.namespace, "pod-security.kubernetes.io/enforce=restricted")
	s.applyExample("Serve a Service")
	s.address = s.programmed("public")
	answeredBy(s.T, "http://"+s.address, "web-")
	for _, right := range [][2]string{{"get", "secrets"}, {"create", "deployments"}} {
		out, _ := s.f.world.Kubectl(s.Context(), s.name, "auth", "can-i", right[0], right[1], "--namespace", s.namespace,
			"--as", "system:serviceaccount:"+namespace+":federator") // it fails for "no"
		if strings.Contains(out, "yes") {
			s.Errorf("the replicas may %s %s", right[0], right[1])
		}
	}
}

func (s *ingressStory) gatewayPods() string {
	return s.kubectl("get", "pods", "-l", gateway.GatewayNameLabelKey+"=public", "-o", "jsonpath={.items[*].metadata.uid}")
}

// issue writes the listener's Secret, as cert-manager would.
func (s *ingressStory) issue(serial int64) {
	key, err := identity.NewKey()
	must.OK(s.T, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(serial), DNSNames: []string{shopHost}, NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must.OK(s.T, err)
	der, err := identity.MarshalKey(key)
	must.OK(s.T, err)
	s.apply(`{apiVersion: v1, kind: Secret, type: %s, metadata: {name: shop-example-com}, stringData: {tls.crt: %q, tls.key: %q}}`,
		corev1.SecretTypeTLS, identity.PEM(certificate), identity.KeyPEM(der))
}

// serves waits until the Gateway presents the certificate with a serial number.
func (s *ingressStory) serves(serial int64) {
	s.Helper()
	eventually(s.T, time.Minute, fmt.Sprint("certificate ", serial), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		conn, err := (&tls.Dialer{Config: &tls.Config{ServerName: shopHost, InsecureSkipVerify: true}}).DialContext(ctx, "tcp", s.address+":443")
		if err != nil {
			return err
		}
		defer conn.Close()
		if found := conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber; found.Int64() != serial {
			return fmt.Errorf("found %s", found)
		}
		return nil
	})
}

func (s *ingressStory) addHTTPS() {
	before := s.gatewayPods()
	s.applyExample("HTTPS with cert-manager")
	s.prints("InvalidCertificateRef", "get", "gateway", "public", "-o", "jsonpath={.status.listeners}")
	answeredBy(s.T, "http://"+s.address, "web-")
	s.issue(1)
	s.serves(1)
	s.issue(2)
	s.serves(2)
	if after := s.gatewayPods(); after != before {
		s.Errorf("the pods were %s, and are %s", before, after)
	}
}

func (s *ingressStory) policies() {
	const key, accepted = "0123456789abcdef0123", `jsonpath={.status.conditions[?(@.type=="Accepted")].status}`
	s.apply(`{apiVersion: v1, kind: Secret, metadata: {name: keys}, stringData: {alice: %q}}`, key)
	s.apply(`{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, metadata: {name: keys},
  spec: {targetRefs: [{kind: HTTPRoute, name: web}], apiKeys: {header: x-key, sources: [{secret: keys}]}}}`)
	s.apply(`{apiVersion: federator.dev/v1alpha1, kind: TrafficPolicy, metadata: {name: web},
  spec: {targetRefs: [{kind: HTTPRoute, name: web}], retry: {attempts: 1}}}`)
	s.prints("True", "get", "edgepolicy", "keys", "-o", accepted)
	s.prints("True", "get", "trafficpolicy", "web", "-o", accepted)
	eventually(s.T, time.Minute, "a request without a key to be refused", func(ctx context.Context) error {
		if _, err := get(ctx, "http://"+s.address); !strings.HasPrefix(fmt.Sprint(err), "status 401") {
			return fmt.Errorf("found %v", err)
		}
		return nil
	})
	answeredBy(s.T, "http://"+s.address, "web-", "x-key", key)
	// The application allows every check. A server in another namespace needs a grant.
	for _, c := range [][2]string{{"name: web, port: 80", "<nil>"}, {"name: web, port: 80, namespace: login", "status 500"}} {
		s.apply(`{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, metadata: {name: keys},
  spec: {targetRefs: [{kind: HTTPRoute, name: web}], externalAuth: {protocol: HTTP, backendRef: {%s}, timeout: 10s,
    http: {allowedResponseHeaders: []}}}}`, c[0])
		eventually(s.T, time.Minute, "a check at "+c[0], func(ctx context.Context) error {
			if _, err := get(ctx, "http://"+s.address); !strings.HasPrefix(fmt.Sprint(err), c[1]) {
				return fmt.Errorf("found %v", err)
			}
			return nil
		})
	}
	s.kubectl("delete", "edgepolicy", "keys")
	answeredBy(s.T, "http://"+s.address, "web-")
}

func (s *ingressStory) conflict() {
	s.kubectl("create", "serviceaccount", "other-gateway")
	s.apply(`{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: other},
  spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 80}]}}`)
	s.gatewayWith("other", gateway.GatewayConditionProgrammed, gateway.GatewayReasonNoResources)
	s.reports("gateway-not-programmed")
	if _, err := s.Core.AppsV1().Deployments(s.namespace).Get(s.Context(), "other-gateway", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		s.Errorf("expected no Deployment, found %v", err)
	}
	s.kubectl("delete", "serviceaccount", "other-gateway")
	s.programmed("other")
	s.kubectl("delete", "gateway", "other")
	s.kubectl("wait", "--for=delete", "--timeout=2m", "deployment/other-gateway", "service/other-gateway")
}

// underLoad fails the test if a request fails during an action.
func (s *ingressStory) underLoad(action func()) {
	s.Helper()
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	failure := make(chan error, 1)
	go func() {
		var err error
		for err == nil && wait.For(ctx, 20*time.Millisecond) {
			_, err = get(s.Context(), "http://"+s.address)
		}
		failure <- err
	}()
	action()
	cancel()
	must.OK(s.T, <-failure)
}

func (s *ingressStory) pods() []string {
	return strings.Fields(s.kubectl("get", "pods", "-l", gateway.GatewayNameLabelKey+"=public", "-o", "name"))
}

func (s *ingressStory) replacePods() {
	// These pods drain for one second, which may end before kube-proxy has removed them.
	brief := s.pods()
	s.apply(`{apiVersion: v1, kind: ConfigMap, metadata: {name: public}, data: {drainSeconds: "8"}}`)
	s.kubectl("patch", "gateway", "public", "--type=merge", "-p",
		`{"spec":{"infrastructure":{"parametersRef":{"group":"","kind":"ConfigMap","name":"public"}}}}`)
	s.prints("18", "get", "deployment", "public-gateway", "-o", "jsonpath={.spec.template.spec.terminationGracePeriodSeconds}")
	s.kubectl("rollout", "status", "deployment/public-gateway", "--timeout=2m")
	s.kubectl(append([]string{"wait", "--for=delete", "--timeout=2m"}, brief...)...)
	answeredBy(s.T, "http://"+s.address, "web-")
	old := s.pods()
	s.underLoad(func() {
		s.kubectl("rollout", "restart", "deployment/public-gateway")
		s.kubectl(append([]string{"wait", "--for=delete", "--timeout=2m"}, old...)...)
	})
}

func (s *ingressStory) withoutController() {
	s.underLoad(func() {
		s.kubectl("--namespace", namespace, "scale", "deployment/federator-ingress", "--replicas=0")
		s.reports("ingress-controller")
		s.kubectl("--namespace", namespace, "delete", "pod", firstPod)
		must.OK(s.T, s.podReady(s.Context(), firstPod))
		s.issue(3)
		s.serves(2)
		s.kubectl("--namespace", namespace, "scale", "deployment/federator-ingress", "--replicas=1")
		s.serves(3)
	})
}

func (s *ingressStory) remove() {
	_, err := s.f.federator(s.Context(), "install", "--context", s.context, "--ingress=false")
	must.OK(s.T, err)
	eventually(s.T, time.Minute, "the roles and the class to go", func(context.Context) error {
		if left := s.kubectl("get", "clusterroles,gatewayclasses", "-o", "name"); strings.Contains(left, "ingress") || strings.Contains(left, "gateway") {
			return errors.New("found " + left)
		}
		return nil
	})
	s.reports("ingress-disabled")
	_, err = s.f.federator(s.Context(), "uninstall", "--context", s.context, "--yes")
	must.OK(s.T, err)
	if status := s.kubectl("get", "gateways,httproutes", "-o", "jsonpath={.items[*].status}"); strings.Contains(status, "observedGeneration") {
		s.Errorf("expected no status of federator, found %s", status)
	}
}
