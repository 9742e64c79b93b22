package clusterdns

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/internal/lists"
)

// OpenShift is the DNS operator, which writes the Corefile from its object.
func OpenShift() *Kind {
	return &Kind{
		Name:       "OpenShift",
		Resource:   schema.GroupVersionResource{Group: "operator.openshift.io", Version: "v1", Resource: "dnses"},
		ObjectKind: "DNS",
		Object:     "default",
		Field:      []string{"spec", "servers"},
		structured: true,
		format:     operatorServers{},
	}
}

// operatorServers is a list of servers, each with its zones. The entries stay untyped, to keep the fields of any version.
type operatorServers struct{}

func (operatorServers) parse(text string) (servers []map[string]any, err error) {
	err = yaml.Unmarshal([]byte(text), &servers)
	return servers, err
}

func (operatorServers) print(servers []map[string]any) (string, error) {
	if len(servers) == 0 {
		return "", nil
	}
	text, err := yaml.Marshal(servers)
	return string(text), err
}

func zonesOf(server map[string]any) []string {
	zones, _, _ := unstructured.NestedStringSlice(server, "zones") // the API server has validated the type
	return zones
}

func serves(server map[string]any, zone string) bool {
	return slices.ContainsFunc(zonesOf(server), func(written string) bool { return sameZone(written, zone) })
}

func (o operatorServers) servers(text, zone string) ([]string, bool, error) {
	servers, err := o.parse(text)
	for _, server := range servers {
		if serves(server, zone) {
			upstreams, _, err := unstructured.NestedStringSlice(server, "forwardPlugin", "upstreams")
			return upstreams, true, err
		}
	}
	return nil, false, err
}

func (o operatorServers) set(text string, rule Stub) (string, error) {
	servers, err := o.parse(text)
	if err != nil {
		return "", err
	}
	return o.print(append(servers, map[string]any{
		"name":          "federator",
		"zones":         []string{rule.Zone},
		"forwardPlugin": map[string]any{"upstreams": lists.Strings(rule.To)},
	}))
}

func (o operatorServers) remove(text, zone string) (string, error) {
	servers, err := o.parse(text)
	if err != nil {
		return "", err
	}
	for _, server := range servers {
		if serves(server, zone) && len(zonesOf(server)) > 1 {
			return "", fmt.Errorf("the server %v has other zones besides %s; move them to a server of their own", server["name"], zone)
		}
	}
	return o.print(slices.DeleteFunc(servers, func(server map[string]any) bool { return serves(server, zone) }))
}
