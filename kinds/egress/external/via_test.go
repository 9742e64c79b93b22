package external

import (
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds/egress/gateway"
)

func TestAServiceWithoutAUsableGatewayKeepsItsHostsAndIsRefused(t *testing.T) {
	const regions = `"regions":[{"name":"west","exitAddresses":["203.0.113.7"]}]`
	gateways := map[string]*gateway.Gateway{
		"exit":   gateway.Decode("exit", []byte(`{"namespaces":["shop"],`+regions+`}`)),
		"banks":  gateway.Decode("banks", []byte(`{"namespaces":["bank"],`+regions+`}`)),
		"broken": gateway.Decode("broken", []byte(`{"namespaces":["shop"],"later":1,`+regions+`}`)),
	}
	const ports = "hosts: [a.example], ports: [{port: 443, protocol: TLS}, {port: 80, protocol: HTTP}, {port: 25, protocol: TCP}], "
	for spec, want := range map[string]string{
		"networks: [192.0.2.0/24], via: exit":              "",
		"networks: [192.0.2.0/24], via: missing":           "does not exist",
		"networks: [192.0.2.0/24], via: banks":             "does not list the namespace shop",
		"networks: [192.0.2.0/24], via: broken":            "is invalid",
		"networks: [192.0.2.0/24], via: Exit":              "via:",
		"networks: [192.0.2.0/24], via: exit, later: true": "unknown field",
		"networks: [192.0.2.1/24], via: exit":              "host bits",
		"via: exit":                                        "a TCP port requires networks",
	} {
		services, statuses := Combine([]*Object{object(t, "a", "{"+ports+spec+"}")}, "mesh.example")
		attachGateways(services, statuses, gateways)
		status := statuses[0].Acceptance
		if (status.Reason == traffic.Accepted) != (want == "") || !strings.Contains(status.Message, want) {
			t.Errorf("%s: got %v, want %q", spec, status, want)
		}
		var kept []int32
		for _, s := range services {
			if s.Via == "" || (s.Gateway != nil) != (want == "") || (s.Refusal == "") != (want == "") {
				t.Errorf("%s: got %+v", spec, s)
			}
			for _, p := range s.Ports {
				kept = append(kept, p.Port)
			}
		}
		if got := fmt.Sprint(kept); got != "[443 80 25]" {
			t.Errorf("%s: sidecars get the ports %s, so the calls to the others leave directly", spec, got)
		}
	}
}
