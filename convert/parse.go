package convert

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/hcl/hcl/ast"
	hclparser "github.com/hashicorp/hcl/hcl/parser"
	hclscanner "github.com/hashicorp/hcl/hcl/scanner"
	hclstrconv "github.com/hashicorp/hcl/hcl/strconv"
	"github.com/hashicorp/hcl/hcl/token"
	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/internal/yamlfile"
)

// maxDepth limits the nesting of the input.
const maxDepth = 64

var errTooDeep = fmt.Errorf("the input is nested more than %d levels deep", maxDepth)

// parser turns JSON, YAML and HCL into values. Unlike decoding into maps or structs, it
// keeps every document and every key, also repeated ones.
type parser struct {
	fold bool // match keys as Consul does
}

// parse returns a list of the documents in the input. Input that does not begin like JSON
// is read as HCL if it is Consul's, and as YAML otherwise.
func (p *parser) parse(data []byte) (root *value, err error) {
	text := bytes.TrimSpace(data)
	switch {
	case bytes.HasPrefix(text, []byte("{")) || bytes.HasPrefix(text, []byte("[")):
		if root, err = p.json(data); err == nil {
			return root, nil
		}
		if root, yamlErr := p.yaml(data); yamlErr == nil { // flow style, or JSON with trailing commas
			return root, nil
		}
		return nil, err
	case p.fold:
		return p.hcl(data)
	}
	return p.yaml(data)
}

// add appends a child to a list or an object.
func (p *parser) add(parent *value, key string, line int) (*value, error) {
	if parent.shape == listShape {
		key = parent.key
	}
	v := &value{key: key, match: key, line: line, parent: parent}
	if p.fold {
		v.match = foldKey(key)
	}
	parent.children = append(parent.children, v)
	depth := 0
	for ; parent != nil; parent = parent.parent {
		depth++
	}
	if depth > maxDepth {
		return nil, errTooDeep
	}
	return v, nil
}

// jsonReader reads the tokens of concatenated JSON documents and counts lines.
type jsonReader struct {
	*json.Decoder
	data    []byte
	counted int64
	line    int
}

func (r *jsonReader) next() (json.Token, error) {
	t, err := r.Token()
	r.line += bytes.Count(r.data[r.counted:r.InputOffset()], []byte("\n"))
	r.counted = r.InputOffset()
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return t, err
}

func (p *parser) json(data []byte) (*value, error) {
	r := &jsonReader{Decoder: json.NewDecoder(bytes.NewReader(data)), data: data, line: 1}
	r.UseNumber()
	root := &value{shape: listShape}
	for len(bytes.TrimLeft(data[r.InputOffset():], " \t\r\n")) > 0 {
		if err := p.jsonValue(r, root, ""); err != nil {
			return nil, fmt.Errorf("line %d: %w", r.line, err)
		}
	}
	return root, nil
}

func (p *parser) jsonValue(r *jsonReader, parent *value, key string) error {
	t, err := r.next()
	if err != nil {
		return err
	}
	v, err := p.add(parent, key, r.line)
	switch {
	case err != nil || t == nil:
		return err
	case t == json.Delim('{'):
		v.shape = objectShape
	case t == json.Delim('['):
		v.shape = listShape
	default:
		v.scalar = fmt.Sprint(t)
		return nil
	}
	for r.More() {
		if v.shape == objectShape {
			if t, err = r.next(); err != nil {
				return err
			}
		}
		name, _ := t.(string)
		if err := p.jsonValue(r, v, name); err != nil {
			return err
		}
	}
	_, err = r.next() // the closing bracket
	return err
}

func (p *parser) yaml(data []byte) (*value, error) {
	documents, err := yamlfile.Parse(data)
	if err != nil {
		return nil, err
	}
	root := &value{shape: listShape}
	for _, document := range documents {
		if err := p.yamlValue(document, root, "", document.Line); err != nil {
			return nil, err
		}
	}
	return root, nil
}

func (p *parser) yamlValue(n *yaml.Node, parent *value, key string, line int) error {
	v, err := p.add(parent, key, line)
	if err != nil {
		return err
	}
	switch {
	case n.Kind == yaml.MappingNode:
		v.shape = objectShape
		return p.yamlFields(n, v)
	case n.Kind == yaml.SequenceNode:
		v.shape = listShape
		for _, item := range n.Content {
			if err := p.yamlValue(item, v, "", item.Line); err != nil {
				return err
			}
		}
	case n.Tag != "!!null":
		v.scalar = n.Value
	}
	return nil
}

// yamlFields adds the keys of a mapping to an object.
func (p *parser) yamlFields(n *yaml.Node, object *value) error {
	seen := map[string]bool{}
	for i := 0; i < len(n.Content); i += 2 {
		key := n.Content[i]
		if seen[key.Value] {
			return fmt.Errorf("line %d: the key %q is repeated; separate YAML documents with a line ---", key.Line, key.Value)
		}
		seen[key.Value] = true
		if err := p.yamlValue(n.Content[i+1], object, key.Value, key.Line); err != nil {
			return err
		}
	}
	return nil
}

func (p *parser) hcl(data []byte) (*value, error) {
	if err := checkHCLSize(data); err != nil {
		return nil, err
	}
	file, err := hclparser.ParseDontErrorOnDuplicateKeys(data) // concatenated files repeat keys
	if err != nil {
		return nil, err
	}
	root := &value{shape: listShape}
	list, _ := file.Node.(*ast.ObjectList)
	return root, p.hclValue(&ast.ObjectType{List: list}, root, "", 1)
}

// checkHCLSize protects the HCL parser, whose recursion and memory have no limit. A valid file has
// a token in about six bytes.
func checkHCLSize(data []byte) error {
	scanner := hclscanner.New(data)
	scanner.Error = func(token.Pos, string) {} // the parser reports it
	most, depth := max(100_000, len(data)/4), 0
	for range most {
		switch scanner.Scan().Type {
		case token.LBRACE, token.LBRACK:
			depth++
		case token.RBRACE, token.RBRACK:
			depth = max(0, depth-1)
		case token.EOF:
			return nil
		}
		if depth > maxDepth {
			return errTooDeep
		}
	}
	return fmt.Errorf("the file has more than %d words, which is the limit for its size; split it", most)
}

func (p *parser) hclValue(n ast.Node, parent *value, key string, line int) error {
	v, err := p.add(parent, key, line)
	if err != nil {
		return err
	}
	switch n := n.(type) {
	case *ast.LiteralType:
		v.scalar, err = hclText(n.Token)
	case *ast.ListType:
		v.shape = listShape
		for i := 0; err == nil && i < len(n.List); i++ {
			err = p.hclValue(n.List[i], v, "", n.List[i].Pos().Line)
		}
	case *ast.ObjectType:
		v.shape = objectShape
		for i := 0; err == nil && i < len(n.List.Items); i++ {
			err = p.hclItem(n.List.Items[i], v)
		}
	}
	return err
}

// hclItem adds a key to an object. A block with labels, a "b" {...}, is a {b {...}}.
func (p *parser) hclItem(item *ast.ObjectItem, object *value) error {
	if len(item.Keys) == 0 {
		return errors.New("a block has no name")
	}
	key, err := hclText(item.Keys[0].Token)
	if err != nil {
		return err
	}
	content := item.Val
	if len(item.Keys) > 1 {
		content = &ast.ObjectType{List: &ast.ObjectList{Items: []*ast.ObjectItem{{Keys: item.Keys[1:], Val: item.Val}}}}
	}
	return p.hclValue(content, object, key, item.Keys[0].Pos().Line)
}

func hclText(t token.Token) (string, error) {
	switch t.Type {
	case token.STRING:
		text, err := hclstrconv.Unquote(t.Text)
		if err != nil {
			return "", fmt.Errorf("line %d: invalid string: %w", t.Pos.Line, err)
		}
		return text, nil
	case token.HEREDOC:
		return fmt.Sprint(t.Value()), nil
	}
	return t.Text, nil
}
