package file

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/internal/yamlfile"
)

// The formats of other tools that users pass by mistake.
const (
	consul     = "a Consul service definition"
	prometheus = "a Prometheus file_sd file"
	kubernetes = "a Kubernetes manifest"
)

func convertible(what, from string) string {
	return fmt.Sprintf("this is %s, and not a services file; convert it: federator services convert --from %s -f FILE", what, from)
}

// foreign recognizes a document of another tool, and returns advice. It returns "" for an unknown
// format. It is used only for a document with errors.
func foreign(root *yaml.Node) string {
	own := []string{"Policy", "ExportRule", "DrillSchedule"}
	switch kind := yamlfile.ValueOf(root, "kind"); {
	case root.Kind == yaml.ScalarNode:
		return hclOf([]byte(root.Value))
	case root.Kind == yaml.SequenceNode && hasAny(first(root), "targets"):
		return convertible(prometheus, "prometheus")
	case root.Kind == yaml.SequenceNode && hasAny(first(root), "ServiceName", "Service"):
		return convertible("an answer of Consul", "consul")
	case kind != nil && yamlfile.ValueOf(root, "apiVersion") == nil && slices.Contains(own, kind.Value):
		return fmt.Sprintf("this is a file of kind %s, and not a services file; apply it with: federator apply -f FILE", kind.Value)
	case kind == nil || yamlfile.ValueOf(root, "apiVersion") == nil:
	case slices.Contains([]string{"Endpoints", "EndpointsList", "EndpointSlice", "EndpointSliceList", "List"}, kind.Value):
		return convertible(kubernetes+" of kind "+kind.Value, "endpoints")
	case len(kind.Value) < 64:
		return fmt.Sprintf("this is %s of kind %q, and not a services file; export Kubernetes services with \"federator export NAME -n NAMESPACE --context CLUSTER\", or convert their Endpoints: federator services convert --from endpoints -f FILE", kubernetes, kind.Value)
	}
	if yamlfile.ValueOf(root, "scrape_configs") != nil {
		return "this is the configuration of Prometheus, and not a services file; convert the files that its file_sd_configs refer to: federator services convert --from prometheus -f FILE"
	}
	if services := yamlfile.ValueOf(root, "services"); services != nil && services.Kind == yaml.MappingNode && len(services.Content) > 1 && hasAny(services.Content[1], "image", "build") {
		return "this is a Docker Compose file, and not a services file; a services file lists services and the addresses of their endpoints"
	}
	if ofConsul(yamlfile.ValueOf(root, "service")) || ofConsul(first(yamlfile.ValueOf(root, "services"))) {
		return convertible(consul, "consul")
	}
	return ""
}

// ofConsul reports whether an entry is a service as Consul has it: its names have no
// namespace, and it is one instance with a port, not a list of ports and endpoints.
func ofConsul(entry *yaml.Node) bool {
	name := yamlfile.ValueOf(entry, "name")
	if name == nil {
		name = yamlfile.ValueOf(entry, "Name")
	}
	return name != nil && !strings.Contains(name.Value, "/") && !hasAny(entry, "ports", "endpoints") &&
		hasAny(entry, "port", "Port", "tags", "Tags", "check", "checks", "Check", "Checks", "address", "Address", "id", "ID", "connect")
}

// hcl matches the start of a Consul service definition in HCL.
var hcl = regexp.MustCompile(`^[ \t]*services?[ \t]*(\{|=[ \t]*\[)`)

// hclOf is like foreign, for input that is not YAML.
func hclOf(data []byte) string {
	for line := range bytes.Lines(data) {
		if bytes.Contains(line, []byte("service")) && hcl.Match(line) { // the expression alone is slow
			return convertible(consul, "consul")
		}
	}
	return ""
}

// first returns the first entry of a list, nil if there is none.
func first(n *yaml.Node) *yaml.Node {
	if n == nil || n.Kind != yaml.SequenceNode || len(n.Content) == 0 {
		return nil
	}
	return n.Content[0]
}

func hasAny(n *yaml.Node, keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool { return yamlfile.ValueOf(n, key) != nil })
}
