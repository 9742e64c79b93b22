package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"

	yamlnode "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/internal/yamlfile"
)

const maxConfigBytes = 1 << 20

// LoadConfig reads a configuration file. Unknown keys are errors. The result is
// not yet validated, so that flags can still override it.
func LoadConfig(path string) (Config, error) {
	var c Config
	info, err := os.Stat(path)
	if err != nil {
		return c, fmt.Errorf("config file: %w", err)
	}
	if info.Size() > maxConfigBytes {
		return c, fmt.Errorf("config file %s has %d bytes: expected at most %d", path, info.Size(), maxConfigBytes)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return c, fmt.Errorf("config file: %w", err)
	}
	return ParseConfig(path, b)
}

// ParseConfig is like [LoadConfig] for the contents of a file. It uses path only in errors.
func ParseConfig(path string, b []byte) (Config, error) {
	var c Config
	roots, err := yamlfile.Parse(b)
	switch {
	case err != nil:
		return c, fmt.Errorf("config file %s: %w", path, err)
	case len(roots) == 0:
		return c, nil
	case len(roots) > 1:
		return c, fmt.Errorf("config file %s: line %d: expected one YAML document, found a second; "+
			"remove the --- before it, and merge any repeated keys", path, roots[1].Line)
	}
	root := roots[0]
	if err := yaml.UnmarshalStrict(b, &c); err == nil && !reflect.ValueOf(c).IsZero() { // it reads only the first document
		return c, nil
	}
	if c, err = decodeConfig(root); err == nil {
		return c, nil
	}
	if mistakes := locateMistakes(root, nil); len(mistakes) > 0 {
		err = mistakes
	}
	return c, fmt.Errorf("config file %s: %w; the fields are listed in docs/reference/configuration.md", path, err)
}

// decodeConfig decodes as Kubernetes does, because parts of the configuration are Kubernetes' types.
func decodeConfig(root *yamlnode.Node) (c Config, err error) {
	text, err := yamlnode.Marshal(root)
	if err == nil {
		err = yaml.UnmarshalStrict(text, &c)
	}
	return c, err
}

// locateMistakes finds the lines of the errors in the mapping below some keys. decodeConfig reports neither a line nor more than
// one error, so each entry is decoded again in a document of its own.
func locateMistakes(mapping *yamlnode.Node, keys []*yamlnode.Node) (found yamlfile.Mistakes) {
	seen := map[string]bool{}
	for i := 0; mapping.Kind == yamlnode.MappingNode && i < len(mapping.Content) && len(found) < yamlfile.MaxErrors; i += 2 {
		key, value := mapping.Content[i], mapping.Content[i+1]
		path := append(keys[:len(keys):len(keys)], key)
		err := decodeAt(path, value)
		if seen[key.Value] {
			err = errors.New("expected the key once, found it again")
		} else if err != nil && decodeAt(path, &yamlnode.Node{Kind: yamlnode.MappingNode}) == nil { // a mapping is right here
			if inner := locateMistakes(value, path); len(inner) > 0 {
				found = append(found, inner...)
				err = nil
			}
		}
		seen[key.Value] = true
		if err != nil {
			names := make([]string, len(path))
			for i, k := range path {
				names[i] = yamlfile.Clip(k.Value)
			}
			found = append(found, yamlfile.Mistake{Line: key.Line, Reason: strings.Join(names, ".") + ": " + describeMistake(err, path, value)})
		}
	}
	return found
}

// decodeAt decodes a configuration that has only one value.
func decodeAt(path []*yamlnode.Node, value *yamlnode.Node) error {
	for i := len(path) - 1; i >= 0; i-- {
		value = &yamlnode.Node{Kind: yamlnode.MappingNode, Content: []*yamlnode.Node{path[i], value}}
	}
	_, err := decodeConfig(value)
	return err
}

// describeMistake replaces an error about Go's types with what the field accepts.
func describeMistake(err error, path []*yamlnode.Node, value *yamlnode.Node) string {
	accepts := func(text string) bool {
		return decodeAt(path, &yamlnode.Node{Kind: yamlnode.ScalarNode, Value: text}) == nil
	}
	wrongType, isWrongType := errors.AsType[*json.UnmarshalTypeError](err)
	expected := ""
	switch {
	case accepts("10s") && !accepts("text"):
		expected = "a duration such as 10s or 1m30s"
	case !isWrongType:
		for errors.Unwrap(err) != nil {
			err = errors.Unwrap(err)
		}
		return strings.TrimPrefix(err.Error(), "json: ")
	case wrongType.Type.Kind() == reflect.Struct || wrongType.Type.Kind() == reflect.Map:
		expected = "keys and values"
	case wrongType.Type.Kind() == reflect.Slice:
		expected = "a list"
	case wrongType.Type.Kind() == reflect.Bool:
		expected = "true or false"
	case wrongType.Type.Kind() == reflect.String:
		expected = "text"
	default:
		expected = "a whole number"
	}
	return "expected " + expected + ", found " + yamlfile.Describe(value)
}
