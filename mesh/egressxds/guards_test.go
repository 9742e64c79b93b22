package egressxds

import (
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// configurationOf returns what a gateway's Envoy and a sidecar of region west get, while only east has a working Envoy.
func configurationOf(t *testing.T, spec string) string {
	v := viewOf(t, "east", "west egressgateway exit "+spec, api)
	if reason := v.External.Gateways()["exit"].Invalid; reason != "" {
		t.Fatalf("%s is invalid: %s", spec, reason)
	}
	tunnels := Tunnels{Gateway: &gateway.Gateway{Name: "exit", Service: envoys}, Protocol: external.TLS}
	endpoints := EndpointsFor(translate.Client{Place: catalog.Locality{Region: "west"}}, tunnels.Name())
	resources := endpoints.Build(v, &translate.Memo{})
	resources = append(resources, clustersBuilder{Translator{Service: envoys, Region: "west"}}.Build(v, nil)...)
	text := fmt.Sprint(len(policiesOf(t, v)))
	for _, r := range resources {
		text += string(r.Body.GetValue())
	}
	return text
}

func TestEveryFieldOfAGatewayHasAnEffect(t *testing.T) {
	const base = "{namespaces: [shop], regions: [{name: west, exitAddresses: [203.0.113.7]}, {name: east, exitAddresses: [203.0.113.8]}]}"
	changes := map[string][2]string{
		"Namespaces":      {"[shop]", "[bank]"},
		"Regions":         {"{name: west, exitAddresses: [203.0.113.7]}, ", ""},
		"Name":            {"west", "north"},
		"ExitAddresses":   {"203.0.113.7", `"2001:db8::7"`},
		"Failover":        {"namespaces", "failover: true, namespaces"},
		"AllowedNetworks": {"namespaces", "allowedNetworks: [10.9.0.0/16], namespaces"},
		"Service":         {"namespaces", "service: edge/exit, namespaces"},
	}
	before := configurationOf(t, base)
	if configurationOf(t, base) != before {
		t.Fatal("the same gateway has two configurations")
	}
	for _, fields := range []reflect.Type{reflect.TypeFor[gateway.Spec](), reflect.TypeFor[gateway.Region]()} {
		for field := range fields.Fields() {
			change, ok := changes[field.Name]
			if !ok {
				t.Errorf("add a change of %s", field.Name)
			} else if configurationOf(t, strings.Replace(base, change[0], change[1], 1)) == before {
				t.Errorf("%s has no effect", field.Name)
			}
		}
	}
}

func TestATenantChangesNoRuleOfAnotherNamespace(t *testing.T) {
	shared := exit("namespaces: [shop, team]", "west")
	want := policiesOf(t, viewOf(t, "", shared, api))["shop/api:443"]
	if want == nil {
		t.Fatal("shop has no rule")
	}
	for _, tenants := range []string{
		strings.Replace(api, "shop/", "team/", 1),
		"west externalservice team/api {hosts: ['*.example'], ports: [{port: 443, protocol: TLS}], via: exit}",
		"west externalservice team/api {hosts: [api.example], ports: [{port: 443, protocol: TLS}]}",
		"west externalservice team/api {later: true, via: exit}",
		"west egresspolicy team/p {defaultDeny: true}",
	} {
		rules := policiesOf(t, viewOf(t, "", shared, api, tenants))
		if !proto.Equal(rules["shop/api:443"], want) {
			t.Errorf("%s has changed the rule of shop to %v", tenants, rules["shop/api:443"])
		}
		for name, rule := range rules {
			if strings.HasPrefix(name, "team/") && strings.Contains(rule.String(), "/ns/shop/") {
				t.Errorf("%s admits the workloads of shop", tenants)
			}
		}
	}
}

func TestOnlyTheNetworksOfTheBootstrapGetTheMetrics(t *testing.T) {
	metadata := map[string]any{"address": "192.0.2.9", "secrets": "/s", "metricsFrom": []any{"10.0.0.0/8"}}
	node := must.Get(ParseNode(must.Get(structpb.NewValue(metadata))))
	var status listenerv3.Listener
	must.OK(t, listenersBuilder{node}.Build(&ir.View{TrustDomain: "a.example"}, nil)[1].Body.UnmarshalTo(&status))
	hasMetrics := map[string]bool{} // by source
	for _, chain := range status.GetFilterChains() {
		source := "any"
		for _, network := range chain.GetFilterChainMatch().GetSourcePrefixRanges() {
			source = fmt.Sprint(network.GetAddressPrefix(), "/", network.GetPrefixLen().GetValue())
		}
		hasMetrics[source] = strings.Contains(string(translate.EnvoyJSON(chain)), envoy.MetricsPath)
	}
	if want := map[string]bool{"10.0.0.0/8": true, "any": false}; !maps.Equal(hasMetrics, want) {
		t.Errorf("expected %v, found %v", want, hasMetrics)
	}
}
