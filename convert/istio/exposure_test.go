package istio

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/ingress/edgepolicy"
)

// exposure says who reaches the Gateways of a result.
type exposure struct {
	// Ports has those of all listeners.
	Ports []int32
	// Internal counts the Gateways with the annotation of an internal load balancer, and Held those that do not start.
	Internal, Held int
	// Ranges are those of the load balancer, and Allow those of policies.
	Ranges       string
	Allow        []string
	Closed       bool
	LoadBalancer edgepolicy.LoadBalancer
	Warned       bool
}

func exposureOf(result *Result) (e exposure) {
	e.Warned = hasWarning(result)
	for _, o := range result.Objects {
		switch spec := o.Spec.(type) {
		case gateway.GatewaySpec:
			for _, l := range spec.Listeners {
				e.Ports = append(e.Ports, l.Port)
			}
			if i := spec.Infrastructure; i != nil && i.Annotations["lb"] == "internal" {
				e.Internal++
			}
			if i := spec.Infrastructure; i != nil {
				e.Ranges += string(i.Annotations[sourceRangesKey])
			}
			if i := spec.Infrastructure; i != nil && i.ParametersRef != nil {
				e.Held++
			}
		case edgepolicy.Policy:
			if addresses := spec.ClientAddresses; addresses != nil {
				e.Allow = append(e.Allow, addresses.Allow...)
				e.Closed = e.Closed || slices.Contains(addresses.Deny, "0.0.0.0/0")
			}
			if spec.LoadBalancer != nil {
				e.LoadBalancer = *spec.LoadBalancer
			}
		}
	}
	return e
}

func object(version, kind, name, rest string) string {
	return fmt.Sprintf("---\n{apiVersion: %s, kind: %s, metadata: {namespace: istio-system, name: %s}, %s}\n", version, kind, name, rest)
}

func TestAGatewayIsNoMoreExposedThanIstios(t *testing.T) {
	servers := func(ports ...string) string {
		list := "{protocol: HTTP, number: " + strings.Join(ports, `}, hosts: ["*"]}, {port: {protocol: HTTP, number: `) + "}"
		return object("networking.istio.io/v1", "Gateway", "g", `spec: {selector: {istio: ingressgateway}, servers: [{port: `+list+`, hosts: ["*"]}]}`)
	}
	operator := func(spec string) string {
		return object("install.istio.io/v1alpha1", "IstioOperator", "mesh", "spec: {"+spec+"}")
	}
	component := func(fields string) string {
		return operator("components: {ingressGateways: [{name: istio-ingressgateway, " + fields + "}]}")
	}
	values := func(fields string) string {
		return operator("values: {gateways: {istio-ingressgateway: {" + fields + "}}}")
	}
	pods := func(name, annotations string) string {
		return object("apps/v1", "Deployment", name,
			"spec: {template: {metadata: {labels: {istio: ingressgateway, app: "+name+"}, annotations: {"+annotations+"}}}}")
	}
	service := func(name, selector, more string) string {
		return object("v1", "Service", name, "spec: {selector: {"+selector+"}, ports: [{port: 80, targetPort: 8080}], "+more+"}")
	}
	allow := func(selector, key string) string {
		return object("security.istio.io/v1", "AuthorizationPolicy", "office",
			"spec: {selector: {matchLabels: {"+selector+"}}, rules: [{from: [{source: {"+key+": [10.0.0.0/8]}}]}]}")
	}
	const (
		all, balanced = "istio: ingressgateway", "type: LoadBalancer"
		ranges        = "loadBalancerSourceRanges: [10.0.0.0/8]"
		oneHop        = `proxy.istio.io/config: "gatewayTopology: {numTrustedProxies: 1}"`
	)
	web, office, hop := []int32{80}, []string{"10.0.0.0/8"}, edgepolicy.LoadBalancer{TrustedHops: 1}
	public := service("a", "app: a", balanced)
	apiGateway := object("gateway.networking.k8s.io/v1", "Gateway", "api", "spec: {gatewayClassName: istio, infrastructure: {labels: {tier: edge}, annotations: {"+oneHop+"}}}")
	for name, c := range map[string]struct {
		input string
		want  exposure
	}{
		"hops of the pods":    {pods("a", oneHop) + public + allow(all, "remoteIpBlocks"), exposure{Ports: web, Allow: office, LoadBalancer: hop}},
		"hops of the mesh":    {operator("meshConfig: {defaultConfig: {gatewayTopology: {numTrustedProxies: 1}}}"), exposure{Ports: web, LoadBalancer: hop}},
		"hops of a component": {component("k8s: {podAnnotations: {" + oneHop + "}}"), exposure{Ports: web, LoadBalancer: hop}},
		"hops of the values":  {values("podAnnotations: {" + oneHop + "}"), exposure{Ports: web, LoadBalancer: hop}},
		"the PROXY protocol": {pods("a", `proxy.istio.io/config: "gatewayTopology: {proxyProtocol: {}}"`) + public,
			exposure{Ports: web, LoadBalancer: edgepolicy.LoadBalancer{ProxyProtocol: true}}},
		"hops that cannot be read": {pods("a", `proxy.istio.io/config: "gatewayTopology: {numTrustedProxy: 1}"`) + public,
			exposure{Ports: web, Closed: true, Warned: true}},
		"the peer behind hops": {pods("a", oneHop) + public + allow(all, "ipBlocks"), exposure{Ports: web, Closed: true, LoadBalancer: hop, Warned: true}},
		"source ranges and hops": {pods("a", oneHop) + service("a", all, balanced+", "+ranges),
			exposure{Ports: web, Ranges: office[0], LoadBalancer: hop}},
		"source ranges that cannot be read": {pods("a", "") + service("a", all, balanced+", loadBalancerSourceRanges: [office]"),
			exposure{Ports: web, Held: 1, Warned: true}},
		"source ranges of a Gateway of the Gateway API": {
			pods("a", "") + public + apiGateway + service("api", "gateway.networking.k8s.io/gateway-name: api", balanced+", "+ranges),
			exposure{Ports: web, Closed: true, LoadBalancer: hop, Warned: true}},
		"neither pods nor a Service":   {"", exposure{Ports: web, Held: 1, Warned: true}},
		"a Service without pods":       {service("a", all, balanced), exposure{Ports: web, Warned: true}},
		"a Gateway of the Gateway API": {pods("a", "") + public + apiGateway + allow("tier: edge", "remoteIpBlocks"), exposure{Ports: web, Allow: office, LoadBalancer: hop, Warned: true}},

		"an internal component": {component("k8s: {serviceAnnotations: {lb: internal}, service: {" + ranges + "}}"),
			exposure{Ports: web, Internal: 1, Ranges: office[0]}},
		"internal values":        {values("serviceAnnotations: {lb: internal}, " + ranges), exposure{Ports: web, Internal: 1, Ranges: office[0]}},
		"a component's type":     {component("k8s: {service: {type: ClusterIP}}"), exposure{Ports: web, Held: 1, Warned: true}},
		"the type in the values": {values("type: NodePort"), exposure{Ports: web, Held: 1, Warned: true}},
		"an overlay":             {component("k8s: {overlays: [{kind: Service}]}"), exposure{Ports: web, Held: 1, Warned: true}},
		"a misspelled setting":   {component("k8s: {serviceAnnotation: {lb: internal}}"), exposure{Ports: web, Held: 1, Warned: true}},
		"a disabled component":   {component("enabled: false"), exposure{Ports: web, Held: 1, Warned: true}},
		"a profile without one":  {operator("profile: minimal"), exposure{Ports: web, Held: 1, Warned: true}},
		"a setting of istiod":    {operator("values: {pilot: {env: {PILOT_SCOPE_GATEWAY_TO_NAMESPACE: true}}}"), exposure{Ports: web, Warned: true}},
		"only resources": {operator("hub: a, tag: b, components: {pilot: {k8s: {replicaCount: 2}}, ingressGateways: [{name: istio-ingressgateway, k8s: {hpaSpec: {minReplicas: 2}}}]}"),
			exposure{Ports: web}},
		"two components": {operator("components: {ingressGateways: [{name: istio-ingressgateway}, {name: b, label: {app: b}, k8s: {serviceAnnotations: {lb: internal}}}]}"),
			exposure{Ports: []int32{80, 80}, Internal: 1}},

		"two deployments": {pods("a", "") + public + pods("b", "") + service("b", "app: b", balanced) + allow("app: b", "ipBlocks"),
			exposure{Ports: []int32{80, 80}, Allow: office}},
		"two deployments behind one Service": {pods("a", "") + pods("b", "") + service("a", all, balanced) + allow("app: b", "ipBlocks"),
			exposure{Ports: web, Allow: office, Warned: true}},
		"two Services": {pods("a", "") + service("a", all, "type: ClusterIP") + service("b", all, balanced+", "+ranges),
			exposure{Ports: web, Ranges: office[0], Warned: true}},
		"the port of the pods":          {pods("a", "") + public + servers("8080"), exposure{Ports: web}},
		"a port that the Service lacks": {pods("a", "") + public + servers("80", "9000"), exposure{Ports: web, Warned: true}},
		"a port without a Service":      {servers("8080"), exposure{Ports: []int32{8080}, Held: 1, Warned: true}},
	} {
		if !strings.Contains(c.input, "servers:") {
			c.input += servers("80")
		}
		result := convert(t, c.input)
		if diff := cmp.Diff(c.want, exposureOf(result)); diff != "" {
			t.Errorf("%s (-want +got):\n%s\n%v", name, diff, result.Remarks)
		}
	}
}
