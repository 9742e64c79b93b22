package kinds

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/yamlfile"
)

// skipAdvice ends the mistake for an object that [Loader.SkipOthers] would skip.
const skipAdvice = "; pass --skip-other-kinds to skip such objects"

func groupOf(apiVersion string) string {
	group, _, _ := strings.Cut(apiVersion, "/")
	return group
}

// isForKubernetes reports whether an object is of a kind that only Kubernetes stores. That includes
// the kinds of other projects that have the name of one of ours, such as Argo's Rollout. What looks
// like a misspelling of one of our kinds is not for Kubernetes, so that it is never skipped.
func (r Registry) isForKubernetes(root *yaml.Node) bool {
	name, version := yamlfile.ValueOf(root, "kind"), yamlfile.ValueOf(root, "apiVersion")
	if name == nil || version == nil || name.Value == "" || version.Value == "" {
		return false
	}
	group := groupOf(version.Value)
	if group == groupOf(APIVersion) {
		return name.Value == "Drill"
	}
	kind := r.find(func(k *Kind) bool { return strings.EqualFold(k.Name, name.Value) })
	if kind == nil {
		return true
	}
	return group != groupOf(kind.APIVersion) && strings.Contains(group, ".") && !strings.HasPrefix(group, "federator.")
}

// isForGateways reports whether a route has only Gateways as its parents, or a grant names no route
// or no service. Such objects configure an ingress, and a chart often has them.
func isForGateways(kind *Kind, root *yaml.Node) bool {
	spec := yamlfile.ValueOf(root, "spec")
	// allOf reports whether a list has entries, and whether the test holds for the kind of each.
	allOf := func(field string, test func(kind string) bool) bool {
		list := yamlfile.ValueOf(spec, field)
		if list == nil || list.Kind != yaml.SequenceNode || len(list.Content) == 0 {
			return false
		}
		return !slices.ContainsFunc(list.Content, func(entry *yaml.Node) bool {
			named := yamlfile.ValueOf(entry, "kind")
			return named != nil && !test(named.Value)
		})
	}
	notService := func(kind string) bool {
		return !strings.EqualFold(kind, "Service") && !strings.EqualFold(kind, "ServiceImport")
	}
	notRoute := func(kind string) bool {
		return !strings.EqualFold(kind, "HTTPRoute") && !strings.EqualFold(kind, "GRPCRoute")
	}
	switch traffic.Kind(kind.Name) {
	case traffic.HTTPRoute, traffic.GRPCRoute:
		return allOf("parentRefs", func(kind string) bool { return kind == "Gateway" || strings.HasSuffix(kind, "ListenerSet") })
	case traffic.ReferenceGrant:
		return allOf("from", notRoute) || allOf("to", notService)
	}
	return false
}

// hasOwnGateway reports whether a document is a Gateway of federator's class, or a list with one.
func hasOwnGateway(root *yaml.Node) bool {
	if items, isList := listItems(root); isList {
		return slices.ContainsFunc(items, hasOwnGateway)
	}
	kind, spec := yamlfile.ValueOf(root, "kind"), yamlfile.ValueOf(root, "spec")
	if kind == nil || spec == nil || traffic.Kind(kind.Value) != traffic.Gateway {
		return false
	}
	class := yamlfile.ValueOf(spec, "gatewayClassName")
	return class != nil && class.Value == GatewayClass
}

// skipsIngressObject reports whether an object of a kind that only Gateways read is left to another controller.
func (in *input) skipsIngressObject(root *yaml.Node) bool {
	name, version := yamlfile.ValueOf(root, "kind"), yamlfile.ValueOf(root, "apiVersion")
	if !in.SkipOthers || name == nil || version == nil || groupOf(version.Value) != GatewayGroup {
		return false
	}
	if kind := in.Kinds.Named(name.Value); kind == nil || kind.Kubernetes.Component != kindindex.Ingress {
		return false
	}
	return in.skipGateways || traffic.Kind(name.Value) == traffic.Gateway && !hasOwnGateway(root)
}

// skip notes that an object is left to Kubernetes.
func (in *input) skip(description string) {
	in.Skipped++
	description = yamlfile.Clip(description)
	const mostNamed = 20
	if len(in.SkippedKinds) < mostNamed && !slices.Contains(in.SkippedKinds, description) {
		in.SkippedKinds = append(in.SkippedKinds, description)
	}
}

// listItems returns the items of a List, or of the list of one kind such as an HTTPRouteList. An
// item of the latter may leave its apiVersion and kind to the list.
func listItems(root *yaml.Node) (items []*yaml.Node, isList bool) {
	kind, list := yamlfile.ValueOf(root, "kind"), yamlfile.ValueOf(root, "items")
	if kind == nil || list == nil || list.Kind != yaml.SequenceNode && !yamlfile.IsNull(list) {
		return nil, false
	}
	itemKind, isList := strings.CutSuffix(kind.Value, "List")
	version := yamlfile.ValueOf(root, "apiVersion")
	if !isList || itemKind == "" || version == nil {
		return list.Content, isList
	}
	text := func(s string) *yaml.Node {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s, Line: kind.Line}
	}
	inherited := []*yaml.Node{text("apiVersion"), version, text("kind"), text(itemKind)}
	for _, item := range list.Content {
		if item.Kind == yaml.MappingNode && yamlfile.ValueOf(item, "kind") == nil && yamlfile.ValueOf(item, "apiVersion") == nil {
			item = new(*item)
			item.Content = slices.Concat(inherited, item.Content)
		}
		items = append(items, item)
	}
	return items, true
}
