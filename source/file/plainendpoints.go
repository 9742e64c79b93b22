package file

import (
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
)

// plainEndpoints is a shortcut for [reader.endpointList], which prepares error messages for every
// field. It returns false if the list is empty, has a mistake or a host name, or overrides ports.
func (r *reader) plainEndpoints(n *yaml.Node, set *catalog.EndpointSet) ([]catalog.Endpoint, bool) {
	if n.Kind != yaml.SequenceNode || len(n.Content) == 0 || r.endpoints+len(n.Content) > MaxEndpoints {
		return nil, false
	}
	endpoints, ids := make([]catalog.Endpoint, len(n.Content)), make([]string, 0, 32)
	for i, item := range n.Content {
		endpoints[i] = defaultEndpoint(set)
		if !readPlainEndpoint(item, &endpoints[i]) {
			return nil, false
		}
		ids = append(ids, endpoints[i].ID)
	}
	if slices.Sort(ids); len(slices.Compact(ids)) < len(endpoints) {
		return nil, false
	}
	r.endpoints += len(endpoints)
	return endpoints, true
}

func readPlainEndpoint(n *yaml.Node, e *catalog.Endpoint) bool {
	if n.Kind != yaml.MappingNode {
		return false
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if key.Kind != yaml.ScalarNode || value.Kind != yaml.ScalarNode || yamlfile.IsNull(value) || len(value.Value) > yamlfile.MaxText {
			return false
		}
		if yamlfile.ValueOf(n, key.Value) != value || !setEndpointField(e, key.Value, value.Value) {
			return false
		}
	}
	if e.ID == "" {
		e.ID = e.Address.String()
	}
	return e.Address.IsValid()
}

func setEndpointField(e *catalog.Endpoint, field, value string) bool {
	var err error
	switch field {
	case "address":
		e.Address, err = parseAddress(value)
	case "zone":
		e.Zone, err = value, catalog.ValidateLabel(field, value)
	case "hostname":
		e.Hostname, err = value, catalog.ValidateLabel(field, value)
	case "id":
		e.ID, err = parseID(value)
	case "weight":
		weight, err := strconv.ParseUint(value, 10, 16)
		e.Weight = uint32(weight)
		return err == nil && weight > 0
	default:
		return false
	}
	return err == nil
}
