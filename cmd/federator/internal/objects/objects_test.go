package objects

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/must"
)

// document returns a YAML document. name is NAME or NAMESPACE/NAME.
func document(kind, name, spec string) string {
	if namespace, rest, ok := strings.Cut(name, "/"); ok {
		name = rest + ", namespace: " + namespace
	}
	return fmt.Sprintf("---\napiVersion: federator.dev/v1alpha1\nkind: %s\nmetadata: {name: %s}\nspec: %s\n", kind, name, spec)
}

var checkoutService = document("StaticService", "shop/checkout",
	`{identities: [shop/checkout], ports: [{name: plain, port: 80}, {name: tls, port: 443}], endpoints: [{address: 10.1.0.1}]}`)

type greeting struct {
	Text string `json:"text"`
}

// greetingKind declares Greeting, a kind for tests that requires this version of the Raft protocol.
func greetingKind(protocol int) *kinds.Kind {
	return kinds.Declare(kinds.Declaration[greeting]{
		Info: kinds.Info{Name: "Greeting", Plural: "greetings", Namespaced: true, Role: catalog.RoleOperator, Protocol: protocol},
		Validate: func(_ string, g greeting) []error {
			if g.Text == "" {
				return []error{errors.New("expected a text")}
			}
			return nil
		},
		Columns: []kinds.Column[greeting]{{Heading: "TEXT", Value: func(g greeting) string { return g.Text }}},
	})
}

// Greeting exists only as a declaration in this file. That must be enough for validate, apply, get and delete.
func TestNewKindNeedsOnlyItsDeclaration(t *testing.T) {
	a := newAgent(t, append(builtin.Kinds(), greetingKind(state.Protocol)))
	hello, goodbye := document("Greeting", "shop/door", "{text: hello}"), document("Greeting", "shop/door", "{text: goodbye}")

	// Each step has the standard input, the command line, and the texts expected in the output or error.
	a.fails(document("Greeting", "shop/door", "{}"), "validate -f -", "standard input:4: greeting/shop/door: expected a text")
	a.succeeds(hello, "validate -f -", "greeting/shop/door is valid")
	a.succeeds(hello, "apply -f -", "greeting/shop/door created")
	a.succeeds(hello, "apply -f -", "greeting/shop/door unchanged")
	a.succeeds(goodbye, "apply --dry-run -f -", "greeting/shop/door changed (dry run)", "\n-  text: hello\n+  text: goodbye\n")
	a.succeeds(noStdin, "get greetings", "TEXT", "hello")
	a.succeeds(noStdin, "get greetings -o name", "greeting/shop/door\n")
	a.succeeds(goodbye, "apply -f -", "greeting/shop/door changed")
	a.succeeds(noStdin, "get greeting door -n shop -o yaml", "kind: Greeting\n", "text: goodbye\n")
	a.fails(noStdin, "delete greeting door", "did you mean shop/door?")
	a.succeeds(noStdin, "delete greeting/shop/door", "greeting/shop/door deleted")
	a.fails(noStdin, "get greeting shop/door", "greeting/shop/door does not exist")
	// The object was created, changed and deleted. The dry run and the unchanged apply wrote nothing.
	if writes := slices.DeleteFunc(a.audit(), func(e string) bool { return !strings.HasSuffix(e, " greeting/shop/door") }); len(writes) != 3 {
		t.Errorf("expected three audit entries, found %q", writes)
	}
	a.node.Read(func(st *state.State) {
		if st.About().Protocol != state.Protocol {
			t.Errorf("expected the region at protocol %d, found %d", state.Protocol, st.About().Protocol)
		}
	})
}

// everyKind returns objects of all built-in kinds that use most of their fields.
func everyKind(a *agent) string {
	return kindsOfProtocol15(a) +
		document("DNSRecord", "pay", `{name: _acme-challenge.pay.app.example.com, cname: pay.acme.example.net}`) +
		document("NamespacePolicy", "shop/strict", `{mtls: {mode: Strict, exempt: [{service: front, ports: [80]}]}}`) +
		document("FederationPolicy", "baseline", `{regions: [us-west], exceptNamespaces: [shop], mtls: {mode: Strict}, access: {defaultDeny: true},
  egress: {allow: [{externalServices: ["*"]}]}, telemetry: {accessLog: {}}, traffic: {timeouts: {request: 9s}}}`) +
		document("EgressGateway", "exit", `{namespaces: [shop], regions: [{name: us-west, exitAddresses: [203.0.113.7]}], failover: true}`)
}

// kindsOfProtocol15 returns objects of the kinds that replicas of protocol 15 know.
func kindsOfProtocol15(a *agent) string {
	pem := string(identity.PEM(a.root.Certificate.Raw))
	return document("MTLSPolicy", "shop/checkout", `{ports: [tls], redirect: {plain: tls}, callers: [shop/web, "billing/*"]}`) +
		checkoutService +
		document("StaticService", "shop/web", fmt.Sprintf(`{ports: [{name: web, port: 443, appProtocol: http}], check: {https: {path: /up, status: 200-299,
  headers: {X-Probe: "a: b"}, serverName: web.example, ca: %q}, interval: 3s}, endpoints: [{address: "2001:db8::1", zone: "1", weight: 5, id: "no", ports: {web: 8443}}]}`, pem)) +
		document("StaticService", "shop/db", `{headless: true, endpoints: [{address: 10.1.0.2, hostname: db-0}]}`) +
		document("StaticService", "shop/rpc", `{ports: [{port: 9}], check: {grpc: {service: shop.RPC, tls: true, skipVerify: true}}}`) +
		document("StaticService", "shop/raw", `{ports: [{port: 9}], check: {tcp: {}}}`) +
		document("ResolutionPolicy", "shop/any-name", `{service: checkout, regionOrderFrom: [{from: eu, order: [us-west]}], weights: [{place: us-west, weight: 9}, {place: eu, weight: 0}],
  panicThresholdPercent: 0, ramp: 90s, safety: {gates: [freeze]}}`) +
		document("ResolutionPolicy", "default", `{}`) +
		document("ExportRule", "payments", `{services: ["payments/*"], clusters: []}`) +
		document("DrillGate", "freeze", `{operators: [bob, alice]}`) +
		document("DrillSchedule", "tuesdays", `{days: [Tuesday], at: ["9:30"], kind: evacuate, scope: {region: us-west, service: shop/checkout}, shape: {hold: 10m}}`) +
		document("TrustDomain", "partner.example", fmt.Sprintf(`{bundle: %q, workloads: ["shop/*"]}`, pem)) +
		document("RegionTrust", "us-west", `{regions: []}`) +
		document("AccessPolicy", "shop/deny.all", `{defaultDeny: true}`) +
		document("TrafficPolicy", "shop/limits", `{targetRefs: [{kind: Service, name: checkout}], timeouts: {request: 2s}}`) +
		document("TelemetryPolicy", "shop/traces", `{accessLog: {}, tracing: {samplingPercentage: 0.5, collector: {address: "otel.example:4317"}}}`) +
		gatewayDocument("HTTPRoute", "shop/checkout.v2",
			`{parentRefs: [{group: "", kind: Service, name: checkout}], rules: [{backendRefs: [{name: web, port: 443}]}]}`) +
		gatewayDocument("GRPCRoute", "shop/rpc", `{parentRefs: [{group: "", kind: Service, name: rpc}], rules: [{matches: [{method: {method: Get}}]}]}`) +
		gatewayDocument("ReferenceGrant", "shop/web",
			`{from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: web}], to: [{group: "", kind: Service}]}`) +
		document("ExternalService", "shop/payments", `{hosts: [api.payments.example], ports: [{port: 80, protocol: HTTP, tls: {}}],
  timeouts: {request: 5s, connect: 1s}, accessLog: {}}`) +
		document("EgressPolicy", "shop/outside", `{allow: [{externalServices: [payments]}]}`) +
		document("StaticService", "shop/managed", `{ports: [{port: 5432}], endpoints: [{address: localhost, id: primary, weight: 2}]}`) +
		document("Maintenance", "disk", `{endpoint: 10.1.0.9, cluster: west-1, reason: "new disk: 2 TB", until: "2200-01-01T00:00:00Z"}`) +
		gatewayKinds()
}

func gatewayKinds() string {
	const toWeb = "rules: [{backendRefs: [{name: web, port: 443}]}]"
	return gatewayDocument("Gateway", "shop/public", `{gatewayClassName: federator, addresses: [{value: 192.0.2.1}],
  allowedListeners: {namespaces: {from: Selector, selector: {matchLabels: {kubernetes.io/metadata.name: shop}}}},
  listeners: [{name: https, port: 443, protocol: HTTPS, hostname: "*.example.com", tls: {certificateRefs: [{name: shop}]}}]}`) +
		gatewayDocument("ListenerSet", "shop/more", `{parentRef: {name: public}, listeners: [{name: db, port: 5432, protocol: TCP}]}`) +
		gatewayDocument("HTTPRoute", "shop/both", `{parentRefs: [{name: public, sectionName: https}, {group: "", kind: Service, name: web}],
  hostnames: [a.example.com], rules: [{filters: [{type: CORS, cors: {allowOrigins: ["*"]}}], backendRefs: [{name: web, port: 443}]}]}`) +
		gatewayDocument("TLSRoute", "shop/tls", "{parentRefs: [{name: public}], hostnames: [b.example.com], "+toWeb+"}") +
		gatewayDocument("TCPRoute", "shop/tcp", "{parentRefs: [{kind: ListenerSet, name: more}], "+toWeb+"}") +
		gatewayDocument("BackendTLSPolicy", "shop/web", `{targetRefs: [{group: "", kind: Service, name: web}],
  validation: {hostname: web.example, wellKnownCACertificates: System}}`) +
		gatewayDocument("ReferenceGrant", "certs/shop", `{from: [{group: gateway.networking.k8s.io, kind: Gateway, namespace: shop}],
  to: [{group: "", kind: Secret, name: shop.example}]}`) +
		document("EdgePolicy", "shop/small", `{targetRefs: [{kind: Gateway, name: public}], maxBodyBytes: 1024}`)
}

func gatewayDocument(kind, name, spec string) string {
	return strings.Replace(document(kind, name, spec), kinds.APIVersion, "gateway.networking.k8s.io/v1", 1)
}

// The output of "get all" must be valid input for apply and delete, and lose nothing, for every built-in kind.
func TestGetOutputRecreatesEveryKind(t *testing.T) {
	a, b := newAgent(t, builtin.Kinds()), newAgent(t, builtin.Kinds())
	input := everyKind(a)
	a.succeeds(input, "apply -f -")
	printed := a.succeeds(noStdin, "get all -o yaml", "name: checkout\n", "a: b", "BEGIN CERTIFICATE")
	auditBefore := a.audit()
	for _, k := range a.kinds {
		if k.Name == rollout.KindRollout { // applying one starts it, which requires a whole replica
			continue
		}
		if k.Name == rollout.KindActiveBackend { // it cannot be deleted, and has a test of its own
			continue
		}
		contains(t, "get all -o yaml", printed, []string{"kind: " + k.Name + "\n"})
		a.succeeds(noStdin, "get "+k.Plural, append([]string{"NAME"}, k.Headings...)...)
	}
	// Applying the input again, or the output in either format, writes nothing.
	for _, again := range []string{input, printed, a.succeeds(noStdin, "get all -o json")} {
		if out := a.succeeds(again, "apply -f -"); strings.Count(out, " unchanged") != strings.Count(input, "apiVersion") {
			t.Errorf("expected every object to be unchanged, found:\n%s", out)
		}
	}
	if diff := cmp.Diff(auditBefore, a.audit()); diff != "" {
		t.Errorf("applying the same objects wrote something:\n%s", diff)
	}
	// The output recreates the objects in an empty federation.
	b.succeeds(printed, "apply -f -")
	if diff := cmp.Diff(printed, b.succeeds(noStdin, "get all -o yaml")); diff != "" {
		t.Errorf("the copy in another federation differs:\n%s", diff)
	}

	// It also deletes them, except for the RegionTrust.
	b.fails(printed, "delete -f -", "a RegionTrust cannot be deleted")
	_, deletable, _ := strings.Cut(printed, "---\n") // the RegionTrust is the first document
	b.succeeds(deletable, "delete -f -")
	if left := b.succeeds(noStdin, "get all -o yaml"); strings.Count(left, "apiVersion") != 1 {
		t.Errorf("expected only the RegionTrust to be left, found:\n%s", left)
	}
	b.fails(deletable, "delete -f -", "does not exist")
	b.succeeds(deletable, "delete --ignore-not-found -f -")
}

// If one document is refused, apply writes none. The agent is replica us-west/a in cluster west-1, and is too old for the kind
// Greeting. Every write leaves an audit entry, so an unchanged audit log shows that nothing was written.
func TestApplyWritesNothingUnlessAllObjectsAreValid(t *testing.T) {
	a := newAgent(t, append(builtin.Kinds(), greetingKind(state.Protocol+1)))
	a.succeeds(checkoutService+document("MTLSPolicy", "shop/checkout", "{callers: [shop/web]}"), "apply -f -")
	before := a.audit()
	valid := document("RegionTrust", "us-west", "{all: true}") // precedes each bad document, and must not be written either
	loosening := document("MTLSPolicy", "shop/checkout", "{}") // drops the list of callers
	exportBan := document("ExportRule", "shop", `{services: ["shop/*"], clusters: []}`)
	for bad, want := range map[string]string{
		document("DrillGate", "g", "{operator: [a]}"):             "standard input:10: spec.operator: unknown field",
		document("MTLSPolicy", "shop/nothing", "{}"):              "standard input:7: mtlspolicy/shop/nothing: service shop/nothing",
		document("RegionTrust", "eu", "{all: true}"):              "only region eu",
		document("Greeting", "shop/door", "{text: hello}"):        "upgrade us-west/a first",
		strings.Replace(checkoutService, "}", ", cluster: x}", 1): "cluster x",
		exportBan: "--force",
		loosening: "--loosen",
	} {
		a.fails(valid+bad, "apply -f -", want)
	}
	// Dry runs and a failed delete write nothing either.
	a.succeeds(everyKind(a), "apply --dry-run --loosen -f -", "drillgate/freeze created (dry run)")
	a.succeeds(exportBan, "apply --dry-run -f -", "west-1 may no longer export shop/checkout", "requires --force")
	a.succeeds(noStdin, "delete --dry-run mtls shop/checkout", "deleted (dry run)", "\n-kind: MTLSPolicy\n")
	a.fails(noStdin, "delete mtls shop/checkout shop/nothing", "does not exist")
	if diff := cmp.Diff(before, a.audit()); diff != "" {
		t.Errorf("something was written:\n%s", diff)
	}

	// With the flags that the errors name, the changes are accepted.
	a.succeeds(loosening, "apply --loosen -f -", "mtlspolicy/shop/checkout changed")
	a.succeeds(exportBan, "apply --force -f -", "exportrule/shop created")
	if len(a.audit()) != len(before)+3 {
		t.Errorf("expected audit entries for two writes and for the use of --force, found %q", a.audit())
	}
}

// A DrillGate of the operator alice is open for an hour. A document cannot express that, so applying the same operators must keep
// the stored openUntil.
func TestApplyingAnUnchangedGateLeavesItOpen(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	key := catalog.ObjectKey{Kind: catalog.KindGate, Name: "freeze"}
	open := fmt.Sprintf(`{"operators":["alice"],"openUntil":%q}`, time.Now().Add(time.Hour).Format(time.RFC3339))
	_, err := a.Propose(t.Context(), state.Meta{Actor: "test"}, &state.PutObject{ObjectKey: key, Spec: []byte(open)})
	must.OK(t, err)
	for _, operators := range []string{"alice", "bob"} {
		a.succeeds(document("DrillGate", "freeze", "{operators: ["+operators+"]}"), "apply -f -")
		wantOpen := operators == "alice" // a change of the operators closes the gate
		if spec := string(a.server.Catalog.Object(key).Spec); strings.Contains(spec, "openUntil") != wantOpen {
			t.Errorf("after applying the operator %s, the gate is %s; want open: %t", operators, spec, wantOpen)
		}
	}
}

func TestDirectoriesAndSeveralFilesAreRead(t *testing.T) {
	a := &agent{t: t, kinds: builtin.Kinds()} // these commands need no server
	dir := t.TempDir()
	for name, content := range map[string]string{
		"a.yaml": checkoutService, "b.YML": document("DrillGate", "b", "{operators: [a]}"),
		"sub/c.json": `{"apiVersion": "federator.dev/v1alpha1", "kind": "ResolutionPolicy", "metadata": {"name": "default"}, "spec": {}}`,
		"empty.yaml": "# nothing\n", "README.md": "text", ".hidden.yaml": "{", "none/x.txt": "",
	} {
		must.OK(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		must.OK(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	t.Chdir(dir)
	// a.yaml, b.YML and sub/c.json have one object each. The other files add none, and no file is read twice.
	for line, objects := range map[string]int{"-f .": 2, "-R -f .": 3, "-f a.yaml -f sub": 2, "-f a.yaml b.YML": 2, "-f . -f a.yaml": 2} {
		if out := a.succeeds(noStdin, "validate "+line); strings.Count(out, "is valid") != objects {
			t.Errorf("%s: expected %d objects, found:\n%s", line, objects, out)
		}
	}
	// Invalid input and invalid command lines are explained.
	a.fails(checkoutService, "validate -f a.yaml -f -",
		"standard input:2: staticservice/shop/checkout is defined twice; the first definition is at a.yaml:2")
	a.fails(noStdin, "validate -f none -f missing.yaml", "none: the directory has no", "missing.yaml: no such file")
	a.fails(noStdin, "validate -f empty.yaml", "at least one object")
	a.fails(strings.Repeat("#", kinds.MaxBytes+1), "validate -f -", "larger than")
	a.fails(noStdin, "apply", "pass -f FILE")
	a.fails(noStdin, "delete policies", "expected a name")
	a.fails(noStdin, "get policy/", "found no name")
	a.fails(noStdin, "get pods", `unknown kind "pods"`)
	a.fails(noStdin, "get tokens", "see: federator token --help")
}

func TestListLongerThanOnePageIsComplete(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	const services = 300 // with four headers of 1,000 bytes each, the list has about 1.2 MB
	headers := fmt.Sprintf("{A: %[1]s, B: %[1]s, C: %[1]s, D: %[1]s}", strings.Repeat("x", 1000))
	input := "services:\n"
	for i := range services {
		input += fmt.Sprintf("- {name: shop/s%d, ports: [{port: 80}], check: {http: {headers: %s}}}\n", i, headers)
	}
	a.succeeds(input, "apply -f -")
	if n := strings.Count(a.succeeds(noStdin, "get staticservices"), "shop/s"); n != services {
		t.Errorf("expected %d services, found %d", services, n)
	}
}

// An agent that cannot prune must refuse the command, and not apply the files without deleting anything.
func TestPruneFailsOnAnAgentThatLacksIt(t *testing.T) {
	a := &agent{t: t, kinds: builtin.Kinds()}
	server := grpc.NewServer()
	kindspb.RegisterObjectsServer(server, onlyApplies{})
	a.serve(server)
	a.succeeds(checkoutService, "apply -f -")
	a.fails(checkoutService, "apply -f - -A --prune staticservices", "runs another version")
}

type onlyApplies struct {
	kindspb.UnimplementedObjectsServer
}

func (onlyApplies) Apply(context.Context, *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error) {
	return &kindspb.ChangeResponse{}, nil
}

// Other policies cannot make exceptions to a final FederationPolicy. A dry run names their rules that lose their effect, whether they
// are already stored or in the same file.
func TestApplyNamesThePoliciesThatADefaultOverrules(t *testing.T) {
	exemption := document("FederationPolicy", "lenient", `{access: {allow: [{callers: [shop/web]}]}}`)
	allowing := document("AccessPolicy", "shop/open", `{allow: [{callers: [shop/web]}]}`)
	final := document("FederationPolicy", "baseline", `{final: true, access: {defaultDeny: true}}`)
	const noEffect = "allow[0] has no effect for the caller shop/web"

	a := newAgent(t, builtin.Kinds())
	a.succeeds(exemption+allowing, "apply --force -f -")
	a.succeeds(final, "apply --dry-run -f -", "federationpolicy/lenient: "+noEffect, "accesspolicy/shop/open: "+noEffect)
	for _, inOneFile := range []string{exemption + final, final + exemption} {
		newAgent(t, builtin.Kinds()).succeeds(inOneFile, "apply --dry-run -f -", noEffect)
	}
}

func TestGetRolloutsPointsToRolloutList(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	for line, want := range map[string]bool{"get rollouts": true, "get policies": false, "get rollouts -o json": false} {
		a.succeeds(noStdin, line)
		if strings.Contains(a.stderr.String(), "federator rollout list") != want {
			t.Errorf("%s: expected the hint: %t, found %q", line, want, a.stderr.String())
		}
	}
}
