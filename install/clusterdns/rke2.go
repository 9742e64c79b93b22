package clusterdns

import (
	"errors"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// RKE2CoreDNS is the name of the Deployment and the ConfigMap that RKE2's chart of CoreDNS creates.
const RKE2CoreDNS = "rke2-coredns-rke2-coredns"

// RKE2 has CoreDNS as a Helm release, whose upgrade would revert an edit of the Corefile.
func RKE2() *Kind {
	return &Kind{
		Name:       "RKE2",
		Resource:   schema.GroupVersionResource{Group: "helm.cattle.io", Version: "v1", Resource: "helmchartconfigs"},
		ObjectKind: "HelmChartConfig",
		Namespace:  metav1.NamespaceSystem,
		Object:     "rke2-coredns",
		Field:      []string{"spec", "valuesContent"},
		format:     chartValues{},
	}
}

// chartValues are the values of the chart. The rule goes into the map extraConfig, and not into the list servers: Helm
// would replace that whole list, so that later versions of RKE2 could no longer update their own server block. The chart
// writes each entry of the map into the Corefile, as its key followed by its parameters.
type chartValues struct{}

const extraConfig = "extraConfig"

// parse returns the top mapping as nodes, which keep the user's comments and order.
func (chartValues) parse(text string) (document, values *yaml.Node, err error) {
	document = &yaml.Node{}
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err := decoder.Decode(document); errors.Is(err, io.EOF) {
		values = &yaml.Node{Kind: yaml.MappingNode, HeadComment: strings.TrimSpace(text)} // the text has at most comments
		return values, values, nil
	} else if err != nil {
		return nil, nil, err
	}
	values = document.Content[0]
	if values.Kind != yaml.MappingNode || !errors.Is(decoder.Decode(&yaml.Node{}), io.EOF) {
		return nil, nil, errors.New("expected one YAML mapping")
	}
	return document, values, nil
}

func (chartValues) print(document *yaml.Node) (string, error) {
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(document), encoder.Close()); err != nil || out.String() == "{}\n" {
		return "", err
	}
	return out.String(), nil
}

// entry returns the index of the first matching key of a mapping, and its value. The value is nil if there is none.
func entry(mapping *yaml.Node, matches func(key string) bool) (index int, value *yaml.Node) {
	for i := 0; mapping != nil && mapping.Kind == yaml.MappingNode && i < len(mapping.Content); i += 2 {
		if matches(mapping.Content[i].Value) {
			return i, mapping.Content[i+1]
		}
	}
	return 0, nil
}

func is(want string) func(string) bool { return func(key string) bool { return key == want } }

func isKeyOf(zone string) func(string) bool {
	return func(key string) bool {
		written, _, _ := strings.Cut(key, ":")
		return sameZone(written, zone)
	}
}

func scalar(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

func (v chartValues) servers(text, zone string) ([]string, bool, error) {
	_, values, err := v.parse(text)
	_, extra := entry(values, is(extraConfig))
	_, rule := entry(extra, isKeyOf(zone))
	_, parameters := entry(rule, is("parameters"))
	if parameters == nil {
		return nil, rule != nil, err
	}
	servers, _ := ServersInCorefile(zone+" "+parameters.Value, zone)
	return servers, true, nil
}

func (v chartValues) set(text string, rule Stub) (string, error) {
	document, values, err := v.parse(text)
	if err != nil {
		return "", err
	}
	_, extra := entry(values, is(extraConfig))
	switch {
	case extra == nil:
		extra = &yaml.Node{Kind: yaml.MappingNode}
		values.Content = append(values.Content, scalar(extraConfig), extra)
	case extra.Tag == "!!null":
		*extra = yaml.Node{Kind: yaml.MappingNode}
	case extra.Kind != yaml.MappingNode:
		return "", errors.New("expected a mapping in " + extraConfig)
	}
	// The chart puts the parameters into a YAML block with an indentation of four, and does not indent their lines.
	key, block, _ := strings.Cut(strings.TrimSpace(rule.Block()), " ")
	block = strings.ReplaceAll(block, "\n", "\n    ")
	extra.Content = append(extra.Content, scalar(key), &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{scalar("parameters"), scalar(block)}})
	return v.print(document)
}

func (v chartValues) remove(text, zone string) (string, error) {
	document, values, err := v.parse(text)
	if err != nil {
		return "", err
	}
	extraAt, extra := entry(values, is(extraConfig))
	if ruleAt, rule := entry(extra, isKeyOf(zone)); rule != nil {
		extra.Content = slices.Delete(extra.Content, ruleAt, ruleAt+2)
		if len(extra.Content) == 0 && values.Content[extraAt].HeadComment == "" {
			values.Content = slices.Delete(values.Content, extraAt, extraAt+2)
		}
	}
	return v.print(document)
}
