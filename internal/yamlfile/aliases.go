package yamlfile

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// The limits of what the aliases of one file may add to it.
const (
	MaxAliasedValues = 1_000_000
	MaxAliasedBytes  = 16 << 20
)

// size is the size of a tree of nodes if its aliases are written out.
type size struct{ values, bytes int }

func (s *size) add(more size) {
	s.values += more.values
	s.bytes += more.bytes
}

// expander replaces aliases and merge keys. It copies only the top node of an alias, so its own
// cost follows the size of the file. The limits protect those who walk the result.
type expander struct {
	anchors map[*yaml.Node]size // of the anchors whose content is complete
	added   size
}

// expand changes a tree in place, and returns its size.
func (e *expander) expand(n *yaml.Node) (size, error) {
	if n.Kind == yaml.AliasNode {
		return e.replaceAlias(n)
	}
	total := size{values: 1, bytes: len(n.Value)}
	for _, child := range n.Content {
		below, err := e.expand(child)
		if err != nil {
			return size{}, err
		}
		total.add(below)
	}
	if n.Kind == yaml.MappingNode {
		if err := e.merge(n); err != nil {
			return size{}, err
		}
	}
	if n.Anchor != "" {
		if e.anchors == nil {
			e.anchors = map[*yaml.Node]size{}
		}
		e.anchors[n] = total
		n.Anchor = ""
	}
	return total, nil
}

// replaceAlias turns an alias into its value. The node keeps its position in the file.
func (e *expander) replaceAlias(n *yaml.Node) (size, error) {
	total, complete := e.anchors[n.Alias]
	if !complete {
		return size{}, refusal(n.Line, fmt.Sprintf("the alias *%.100s is inside its own anchor; write the value out", n.Value))
	}
	line, column := n.Line, n.Column
	*n = *n.Alias
	n.Line, n.Column = line, column
	if isMergeKey(n) { // only "<<" itself merges, not an alias of that text
		n.Tag = "!!str"
		n.Style = yaml.DoubleQuotedStyle
	}
	return total, e.charge(n, total)
}

func (e *expander) charge(n *yaml.Node, more size) error {
	e.added.add(more)
	if e.added.values > MaxAliasedValues || e.added.bytes > MaxAliasedBytes {
		const reason = "the aliases of the file expand to more than %d values or %d bytes; split the file, or write the values out"
		return refusal(n.Line, fmt.Sprintf(reason, MaxAliasedValues, MaxAliasedBytes))
	}
	return nil
}

func isMergeKey(key *yaml.Node) bool {
	return key.Kind == yaml.ScalarNode && key.Tag == "!!merge" && key.Value == "<<"
}

// merge replaces the key "<<" with the entries of the mappings that it names. The mapping's own
// keys take precedence, and then those of the earlier mappings. A key that one mapping repeats stays
// repeated, for the caller to refuse.
func (e *expander) merge(n *yaml.Node) error {
	at := -1
	for i := 0; i < len(n.Content); i += 2 {
		if !isMergeKey(n.Content[i]) {
			continue
		}
		if at >= 0 {
			return refusal(n.Content[i].Line, `the merge key "<<" is repeated; list the aliases, as in <<: [*a, *b]`)
		}
		at = i
	}
	if at < 0 {
		return nil
	}
	value := n.Content[at+1]
	sources := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode {
		sources = value.Content
	}
	n.Content = append(n.Content[:at], n.Content[at+2:]...)
	taken := map[string]bool{}
	markKeys(taken, n)
	for _, source := range sources {
		if source.Kind != yaml.MappingNode {
			return refusal(source.Line, `the merge key "<<" requires key: value pairs, or a list of those`)
		}
		for i := 0; i < len(source.Content); i += 2 {
			if !taken[source.Content[i].Value] {
				n.Content = append(n.Content, source.Content[i], source.Content[i+1])
			}
		}
		markKeys(taken, source)
	}
	return e.charge(value, size{values: 1 + len(taken)}) // nested merges copy an entry once for each level
}

func markKeys(keys map[string]bool, mapping *yaml.Node) {
	for i := 0; i < len(mapping.Content); i += 2 {
		keys[mapping.Content[i].Value] = true
	}
}
