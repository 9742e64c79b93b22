package builtin

import (
	"bytes"
	"flag"
	"fmt"
	"go/format"
	"maps"
	"os"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/ingress/compile"
)

var update = flag.Bool("update", false, "rewrite the table of package kindindex")

const indexTemplate = `// Code generated from package builtin by "make manual". DO NOT EDIT.

package kindindex

// Stored describes the kinds that require a protocol, by the names under which their objects are stored.
var Stored = map[string]Entry{
%s}

// Components has the Kubernetes resources that the core installation cannot read.
var Components = map[string]Component{
%s}
`

func entryLine(storedAs string, e kindindex.Entry) string {
	line := fmt.Sprintf("%q: {Kind: %q, Protocol: %d", storedAs, e.Kind, e.Protocol)
	if e.Values != nil {
		line += ", Values: " + path.Ext(runtime.FuncForPC(reflect.ValueOf(e.Values).Pointer()).Name())[1:]
	}
	if e.MaxSpec != 0 {
		line += fmt.Sprint(", MaxSpec: ", e.MaxSpec)
	}
	if e.Ingress {
		line += ", Ingress: true"
	}
	if len(e.Fields) > 0 {
		line += ", Fields: Fields{\n"
		for _, field := range slices.Sorted(maps.Keys(e.Fields)) {
			line += fmt.Sprintf("%q: %d,\n", field, e.Fields[field])
		}
		line += "}"
	}
	return line + "},\n"
}

func TestTheReferenceOfKindsForTheCatalogIsCurrent(t *testing.T) {
	const file = "../../catalog/kindindex/table.go"
	var stored, components []string
	for _, k := range All() {
		for storedAs, entry := range k.Entries() {
			stored = append(stored, entryLine(storedAs, entry))
		}
		if c := k.Kubernetes.Component; c != "" && c != kindindex.Core {
			components = append(components, fmt.Sprintf("%q: %q,\n", k.Plural, c))
		}
	}
	slices.Sort(stored)
	slices.Sort(components)
	want, err := format.Source(fmt.Appendf(nil, indexTemplate, strings.Join(stored, ""), strings.Join(components, "")))
	if err == nil && *update {
		err = os.WriteFile(file, want, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	if found, err := os.ReadFile(file); err != nil || !bytes.Equal(found, want) {
		t.Errorf("%s is out of date (%v); run make manual to write:\n%s", file, err, want)
	}
}

// The Raft state machines of all releases must agree on these.
func TestReleasedKindsKeepTheirProtocol(t *testing.T) {
	const (
		copied = "httproute grpcroute referencegrant trafficpolicy telemetrypolicy accesspolicy"
		fields = `"pathParsing": "x", "fixedOrder": true, "gateways": [{}], "to": [{"kind": "Secret"}], "rateLimits": [{"scope": "Region"}],
			"jwt": {"providers": [{"requireExpiration": true}]}, "targetRefs": [{"kind": "Gateway"}]`
	)
	plain := map[string]int{}
	for name := range strings.FieldsSeq(copied) {
		maps.Copy(plain, map[string]int{name: 9, "cluster" + name: 9, strings.ToUpper(name): 0, "clustercluster" + name: 0})
	}
	for protocol, names := range map[int]string{
		0:  "policy clusterpolicy mtls exportrule regiontrust trustdomain schedule gate maintenance clusteredgepolicy gatewayclass",
		9:  "clustermtls rollout active-backend",
		13: "ingressgateway listenerset tlsroute tcproute backendtlspolicy edgepolicy",
		14: "externalservice egresspolicy",
	} {
		for name := range strings.FieldsSeq(names) {
			plain[name] = protocol
		}
	}
	withFields := maps.Clone(plain)
	maps.Copy(withFields, map[string]int{
		"accesspolicy": 11, "clusteraccesspolicy": 11, "policy": 16, "edgepolicy": 16, "telemetrypolicy": 16, "clustertelemetrypolicy": 16,
		"httproute": 13, "grpcroute": 13, "referencegrant": 13, "trafficpolicy": 13, "clustertrafficpolicy": 13,
	})
	for name, want := range plain {
		kind := catalog.ObjectKind(name)
		if kind.Protocol() != want || kind.ProtocolFor([]byte("{}")) != want {
			t.Errorf("%s requires protocol %d, want %d", name, kind.Protocol(), want)
		}
		if found := kind.ProtocolFor([]byte("{" + fields + "}")); found != withFields[name] {
			t.Errorf("%s with the later fields requires protocol %d, want %d", name, found, withFields[name])
		}
	}
}

func TestEveryKindThatMergeReadsIsDeclared(t *testing.T) {
	for _, d := range traffic.Decoders {
		k := Kinds().Named(string(d.Kind))
		if k == nil || k.Plural == "" || k.Protocol < raftprotocol.Traffic || string(k.StoredAs) != d.Kind.StoredAs() ||
			string(k.Kubernetes.CopiedAs) != d.Kind.StoredFromClusterAs() || k.Kubernetes.NoStatus != (d.Category == traffic.CategoryGrant) {
			t.Errorf("the declaration of %s does not match its decoder: %+v", d.Kind, k)
		}
	}
}

// Package kubefeed watches only the compiler's list.
func TestIngressKindsAreListedByTheCompiler(t *testing.T) {
	for _, k := range All() {
		if listed := compile.Kinds().Named(k.Name) != nil; listed != (k.Ingress != 0) {
			t.Errorf("%s has Ingress %d, but listed in compile.Kinds is %t", k.Name, k.Ingress, listed)
		}
	}
}

func TestProtocolForTaggedFields(t *testing.T) {
	const objective = `{"targetRefs": [{"kind": "Service", "name": "a"}], "objective": {"maxErrorPercent": 0.1, "maxLatency": "300ms"}}`
	for _, c := range []struct {
		kind catalog.ObjectKind
		spec string
		want int
	}{
		{"trafficpolicy", objective, 16},
		{"clustertrafficpolicy", `{"spec": ` + objective + `}`, 16},
		{"trafficpolicy", `{"targetRefs": [{"name": "objective"}]}`, 9},
		{"trafficpolicy", `{"rateLimits": [{"requests": 1}, {"scope": "Region"}]}`, 13},
		{"clustertrafficpolicy", `{"spec": {"rateLimits": [{"scope": "Envoy"}]}}`, 13},
		{"trafficpolicy", `{"rateLimits": [{"header": {"name": "scope"}}]}`, 9},
		{"trafficpolicy", `{"rateLimits": [{"scope": "Region", "responseHeaders": true}]}`, 17},
		{"trafficpolicy", `{"objective": null}`, 9},
		{"trafficpolicy", `{"objective": {`, 9},
		{"externalservice", `{"via": "a"}`, 17},
		{"externalservice", `{"via": ""}`, 14},
		{"edgepolicy", `{"loadBalancer": {"trustedNetworks": []}}`, 13},
		{"edgepolicy", `{"apiKeys":{"sources":[{"digests":{"responseHeaders":"a"}}]}}`, 13},
		{"policy", `{"fixedOrder": false}`, 0},
		{"clusterpolicy", `{"policy": {"fixedOrder": true}}`, 0},
	} {
		if got := c.kind.ProtocolFor([]byte(c.spec)); got != c.want {
			t.Errorf("%s %s requires protocol %d, want %d", c.kind, c.spec, got, c.want)
		}
	}
}
