package compile

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/test/support/must"
)

const testCluster = "west-1"

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// nameOf reads NAMESPACE/NAME. The default namespace is "infra".
func nameOf(written string) traffic.Name {
	if namespace, name, ok := strings.Cut(written, "/"); ok {
		return traffic.Name{Namespace: namespace, Name: name}
	}
	return traffic.Name{Namespace: "infra", Name: written}
}

// keyNamed reads "KIND NAME".
func keyNamed(written string) Key {
	kind, name, _ := strings.Cut(written, " ")
	if traffic.Kind(kind) == GatewayClass {
		return keyOf(GatewayClass, "", name)
	}
	return Key{traffic.Kind(kind), nameOf(name)}
}

// knownSpecs has the specs that have been read, because reading them takes longer than compiling them.
var knownSpecs sync.Map

func specOf[T any](written string) (spec T) {
	key := fmt.Sprintf("%T %s", spec, written)
	if known, ok := knownSpecs.Load(key); ok {
		return known.(T)
	}
	defer func() { knownSpecs.Store(key, spec) }()
	if err := yaml.UnmarshalStrict([]byte("{"+written+"}"), &spec); err != nil {
		panic(fmt.Sprintf("%s: %v", written, err))
	}
	return spec
}

// put sets an object that is written as "KIND NAME: SPEC", with the spec in YAML without its braces. Objects with a
// lower age are older.
func put(s *Source, age int, written string) {
	head, spec, _ := strings.Cut(written, ": ")
	key, created := keyNamed(head), epoch.Add(time.Duration(age)*time.Second)
	meta := metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name.Name, Generation: 7, CreationTimestamp: metav1.NewTime(created)}
	policy := &traffic.Object{Origin: s.origin(key), CreatedAt: created}
	switch key.Kind {
	case GatewayClass:
		s.Set(&gateway.GatewayClass{ObjectMeta: meta, Spec: specOf[gateway.GatewayClassSpec](spec)})
	case Gateway:
		if !strings.Contains(spec, "gatewayClassName") {
			spec = "gatewayClassName: federator, " + spec
		}
		s.Set(&gateway.Gateway{ObjectMeta: meta, Spec: specOf[gateway.GatewaySpec](spec)})
	case ListenerSet:
		s.Set(&gateway.ListenerSet{ObjectMeta: meta, Spec: specOf[gateway.ListenerSetSpec](spec)})
	case traffic.HTTPRoute:
		s.Set(&gateway.HTTPRoute{ObjectMeta: meta, Spec: specOf[gateway.HTTPRouteSpec](spec)})
	case traffic.GRPCRoute:
		s.Set(&gateway.GRPCRoute{ObjectMeta: meta, Spec: specOf[gateway.GRPCRouteSpec](spec)})
	case TLSRoute:
		s.Set(&gateway.TLSRoute{ObjectMeta: meta, Spec: specOf[gateway.TLSRouteSpec](spec)})
	case TCPRoute:
		s.Set(&gateway.TCPRoute{ObjectMeta: meta, Spec: specOf[gateway.TCPRouteSpec](spec)})
	case traffic.ReferenceGrant:
		s.Set(&gateway.ReferenceGrant{ObjectMeta: meta, Spec: specOf[gateway.ReferenceGrantSpec](spec)})
	case BackendTLSPolicy:
		s.Set(&gateway.BackendTLSPolicy{ObjectMeta: meta, Spec: specOf[gateway.BackendTLSPolicySpec](spec)})
	case EdgePolicy:
		policy.Spec = new(specOf[edgepolicy.Policy](spec))
		s.SetPolicy(policy)
	case traffic.TrafficPolicy:
		policy.Policy = new(specOf[traffic.Policy](spec))
		s.SetPolicy(policy)
	case traffic.TelemetryPolicy:
		policy.Telemetry = new(specOf[traffic.Telemetry](spec))
		s.SetPolicy(policy)
	default:
		panic("unknown kind in " + written)
	}
}

func grant(name, fromKind, fromNamespace, toKind, toName string) string {
	to := "group: '', kind: " + toKind
	if toName != "" {
		to += ", name: " + toName
	}
	return fmt.Sprintf("ReferenceGrant %s: from: [{group: %s, kind: %s, namespace: %s}], to: [{%s}]",
		name, gateway.GroupName, fromKind, fromNamespace, to)
}

// newSecret returns a self-signed key pair. change may be nil.
func newSecret(key crypto.Signer, change func(*x509.Certificate)) *Secret {
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"}, NotAfter: epoch.AddDate(1, 0, 0)}
	if change != nil {
		change(template)
	}
	return &Secret{Type: "kubernetes.io/tls", Data: map[string][]byte{
		"tls.crt": encodeCertificate(must.Get(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))),
		"tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must.Get(x509.MarshalPKCS8PrivateKey(key))}),
	}}
}

func newKey() crypto.Signer { return must.Get(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

var (
	validSecret   = sync.OnceValue(func() *Secret { return newSecret(newKey(), nil) })
	renewedSecret = sync.OnceValue(func() *Secret { return newSecret(newKey(), nil) })
	brokenSecret  = &Secret{Data: map[string][]byte{"tls.crt": []byte("no"), "tls.key": []byte("no")}}
	twoPorts      = &Service{Ports: []traffic.Port{{Number: 80, Name: "http"}, {Number: 443, Name: "https"}}}
)

func validAuthority() *string { return new(string(validSecret().Data["tls.crt"])) }

// world is a ready store whose cluster has a class, and in the namespaces infra and web the Services a and b, the
// Secrets cert and broken, and the ConfigMaps ca and empty. The federation has the service infra/global.
type world struct {
	*Store
	age int
}

func newWorld(objects ...string) *world {
	w := &world{Store: New(Config{Cluster: testCluster, Imports: func(name traffic.Name) *Service {
		if name == nameOf("global") {
			return &Service{Ports: twoPorts.Ports[:1]}
		}
		return nil
	}})}
	c := w.Cluster()
	for _, namespace := range []string{"infra/", "web/"} {
		c.SetService(nameOf(namespace+"a"), twoPorts)
		c.SetService(nameOf(namespace+"b"), twoPorts)
		c.SetSecret(nameOf(namespace+"cert"), validSecret())
		c.SetSecret(nameOf(namespace+"broken"), brokenSecret)
		c.SetConfigMap(nameOf(namespace+"ca"), validAuthority())
		c.SetConfigMap(nameOf(namespace+"empty"), new(""))
	}
	c.SetNamespace("web", map[string]string{"team": "web"})
	c.SetDeployment(nameOf("gw"), &Deployment{Addresses: []string{"192.0.2.1"}})
	c.SetReady()
	w.Operator().SetReady()
	w.put("GatewayClass federator: controllerName: " + ingress.ControllerName)
	w.put(objects...)
	return w
}

// put sets objects of the cluster, each newer than the one before.
func (w *world) put(objects ...string) {
	for _, written := range objects {
		w.age++
		put(w.Cluster(), w.age, written)
	}
}

func (w *world) gateway() *ingress.Gateway { return w.Gateway(nameOf("gw")) }

// unusual lists the conditions that do not have their healthy value, as "TYPE=STATUS/REASON", or returns "ok".
func unusual(conditions []metav1.Condition) string {
	var list []string
	for _, c := range conditions {
		if c.ObservedGeneration != 7 || c.Reason == "" || c.Status == metav1.ConditionFalse && c.Message == "" {
			list = append(list, "INCOMPLETE")
		}
		if c.Status != metav1.ConditionTrue || c.Reason != c.Type {
			list = append(list, fmt.Sprintf("%s=%s/%s", c.Type, c.Status, c.Reason))
		}
	}
	if len(list) == 0 {
		return "ok"
	}
	return strings.Join(list, " ")
}

// status describes the status of "KIND NAME", or that of a listener of it, which follows a colon.
func (w *world) status(written string) string {
	name, listener, _ := strings.Cut(written, ":")
	s := w.Cluster().Status(keyNamed(name))
	if s == nil {
		return "none"
	}
	var parts []string
	var listeners []gateway.ListenerStatus
	switch {
	case s.Class != nil:
		parts = append(parts, unusual(s.Class.Conditions))
	case s.Gateway != nil:
		parts, listeners = append(parts, unusual(s.Gateway.Conditions)), s.Gateway.Listeners
		if n := *s.Gateway.AttachedListenerSets; n > 0 {
			parts = append(parts, fmt.Sprint(n, " sets"))
		}
	case s.ListenerSet != nil:
		parts = append(parts, unusual(s.ListenerSet.Conditions))
		for _, l := range s.ListenerSet.Listeners {
			listeners = append(listeners, gateway.ListenerStatus(l))
		}
	}
	if i := slices.IndexFunc(listeners, func(l gateway.ListenerStatus) bool { return string(l.Name) == listener }); i >= 0 {
		var kinds []string
		for _, k := range listeners[i].SupportedKinds {
			kinds = append(kinds, strings.TrimSuffix(string(k.Kind), "Route"))
		}
		return fmt.Sprint(kinds, " ", listeners[i].AttachedRoutes, " ", unusual(listeners[i].Conditions))
	}
	for _, p := range s.Parents {
		parts = append(parts, string(p.ParentRef.Name)+" "+unusual(p.Conditions))
	}
	for _, a := range s.Ancestors {
		parts = append(parts, string(a.AncestorRef.Name)+" "+unusual(a.Conditions))
	}
	for _, t := range s.Targets {
		parts = append(parts, string(t.Acceptance.Reason))
	}
	return strings.Join(parts, ", ")
}

// ruleFor returns the rule that a GET request to "HOST:PORT/PATH" meets, or nil.
func ruleFor(g *ingress.Gateway, target string) *ingress.Rule {
	l, host, path := listenerFor(g, target)
	if l == nil {
		return nil
	}
	for _, rule := range l.Rules(host) {
		if _, unmet := rule.Match.Evaluate(&traffic.Request{Method: "GET", Path: path}); unmet == "" {
			return rule
		}
	}
	return nil
}

func listenerFor(g *ingress.Gateway, target string) (l *ingress.Listener, host, path string) {
	address, path, _ := strings.Cut(target, "/")
	host, written, _ := strings.Cut(address, ":")
	var number uint16
	must.Get(fmt.Sscan(written, &number))
	if g != nil && g.Port(number) != nil {
		l = g.Port(number).Listener(host)
	}
	return l, host, "/" + path
}

// answer says what Gateway gw does with a request to "HOST:PORT/PATH": "refused", "404", "500", or the route's name.
func (w *world) answer(target string) string {
	l, host, _ := listenerFor(w.gateway(), target)
	if l == nil {
		return "refused"
	}
	rule := ruleFor(w.gateway(), target)
	if stream := l.Stream(host); stream != nil {
		rule = &ingress.Rule{Origin: stream.Origin, Action: traffic.Action{Backends: stream.Backends}}
	}
	switch {
	case rule == nil:
		return "404"
	case rule.Failure != "" || rule.Action.WhyRequestsFail() != "":
		return "500"
	}
	return rule.Origin.Name
}
