package clusterdns

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/internal/lists"
)

// Corefile is a parsed Corefile.
type Corefile struct {
	Blocks []Block
	// Imports are the file patterns of the top-level import statements.
	Imports []string
}

// Block is a server block, or a snippet.
type Block struct {
	// Keys are the block's zones and ports as written. For a snippet, the key is its name in parentheses.
	Keys []string
	// Line is the block's first line.
	Line int
	// Directives are the plugins with their arguments.
	Directives []Directive
}

// Directive is a line of a block, including any nested block.
type Directive struct {
	Name string
	Args []string
	Line int
}

// maxSize bounds a Corefile: a ConfigMap holds 1 MiB.
const maxSize = 1 << 20

// ParseCorefile reads a Corefile.
func ParseCorefile(text string) (Corefile, error) {
	if len(text) > maxSize {
		return Corefile{}, fmt.Errorf("expected at most %d bytes, found %d", maxSize, len(text))
	}
	tokens, err := lex(text)
	if err != nil {
		return Corefile{}, err
	}
	p := parser{tokens: tokens}
	var f Corefile
	for !p.done() {
		if p.peek().text == "import" && !p.peek().quoted {
			args := p.restOfLine()
			if len(args) < 2 {
				return Corefile{}, fmt.Errorf("line %d: expected a file after import", args[0].line)
			}
			f.Imports = append(f.Imports, args[1].text)
			continue
		}
		b, err := p.block()
		if err != nil {
			return Corefile{}, err
		}
		f.Blocks = append(f.Blocks, b)
	}
	return f, nil
}

type parser struct {
	tokens []token
	at     int
}

func (p *parser) done() bool  { return p.at >= len(p.tokens) }
func (p *parser) peek() token { return p.tokens[p.at] }

func (p *parser) restOfLine() []token {
	from := p.at
	for !p.done() && p.peek().line == p.tokens[from].line {
		p.at++
	}
	return p.tokens[from:p.at]
}

// block reads KEY[, KEY...] { ... }.
func (p *parser) block() (Block, error) {
	b := Block{Line: p.peek().line}
	for {
		if p.done() {
			return b, fmt.Errorf("line %d: expected { after %q, found the end of the file", b.Line, b.Keys)
		}
		t := p.peek()
		if t.brace("{") {
			break
		}
		// The keys continue on the next line only after a comma.
		keysEnded := p.at > 0 && !strings.HasSuffix(p.tokens[p.at-1].text, ",") && t.line != p.tokens[p.at-1].line
		if t.brace("}") || (len(b.Keys) > 0 && keysEnded) {
			return b, fmt.Errorf("line %d: expected { after %q, found %q", t.line, b.Keys, t.text)
		}
		for key := range strings.SplitSeq(t.text, ",") {
			if key != "" {
				b.Keys = append(b.Keys, key)
			}
		}
		p.at++
	}
	open := p.peek()
	p.at++
	switch {
	case len(b.Keys) == 0:
		return b, fmt.Errorf("line %d: expected a zone before {", open.line)
	case !p.done() && p.peek().line == open.line:
		return b, fmt.Errorf("line %d: expected the end of the line after {, found %q", open.line, p.peek().text)
	}
	for {
		if p.done() {
			return b, fmt.Errorf("line %d: the block of %q is not closed", b.Line, b.Keys)
		}
		if t := p.peek(); t.brace("}") {
			p.at++
			if !p.done() && p.peek().line == t.line {
				return b, fmt.Errorf("line %d: expected the end of the line after }, found %q", t.line, p.peek().text)
			}
			return b, nil
		}
		d, err := p.directive()
		if err != nil {
			return b, err
		}
		b.Directives = append(b.Directives, d)
	}
}

// directive reads a line of a block, and what is in its braces.
func (p *parser) directive() (Directive, error) {
	d := Directive{Name: p.peek().text, Line: p.peek().line}
	if p.peek().brace("{") {
		return d, fmt.Errorf("line %d: expected a plugin, found {", d.Line)
	}
	words := p.restOfLine()
	depth := 0
	for firstLine := true; ; firstLine = false {
		for i, t := range words {
			isPluginName := firstLine && i == 0
			switch {
			case t.brace("{") && i == len(words)-1 && !isPluginName:
				depth++
			case t.brace("}") && !firstLine && len(words) == 1:
				depth--
			case t.brace("{") || t.brace("}"):
				return d, fmt.Errorf("line %d: expected { at the end of a line and } on one of its own", t.line)
			case !isPluginName:
				d.Args = append(d.Args, t.text)
			}
		}
		if depth == 0 {
			return d, nil
		}
		if p.done() {
			return d, fmt.Errorf("line %d: the braces of %s are not closed", d.Line, d.Name)
		}
		words = p.restOfLine()
	}
}

func (f *Corefile) has(plugin string) bool {
	return slices.ContainsFunc(f.Blocks, func(b Block) bool {
		return slices.ContainsFunc(b.Directives, func(d Directive) bool { return d.Name == plugin })
	})
}

// Reloads reports whether CoreDNS reloads the file automatically.
func (f *Corefile) Reloads() bool { return f.has("reload") }

// IncludesServers returns the import pattern for additional server blocks, or "". Managed
// Kubernetes providers use it to let users extend CoreDNS.
func (f *Corefile) IncludesServers() string {
	return lists.First(f.Imports, func(pattern string) bool { return strings.HasSuffix(pattern, "*.server") })
}

// standardPort is where CoreDNS listens for a key that names no port.
const standardPort = "53"

// port matches the port of a key, which is a number or an environment variable.
var port = regexp.MustCompile(`^(\d{1,5}|\{\$\w+\}|\{%\w+%\})$`)

// Port returns the port of the root zone's block as written, or "53". The cluster's clients send their queries there.
func (f *Corefile) Port() string {
	for _, b := range f.Blocks {
		for _, key := range b.Keys {
			if i := strings.LastIndexByte(key, ':'); zoneOf(key) == "" && i >= 0 && port.MatchString(key[i+1:]) {
				return key[i+1:]
			}
		}
	}
	return standardPort
}

// zoneOf returns the zone of a key, without the scheme, the port and the trailing dot.
func zoneOf(key string) string {
	if _, rest, ok := strings.Cut(key, "://"); ok {
		key = rest
	}
	if _, err := netip.ParsePrefix(key); err == nil {
		return key // a network stands for its reverse zone
	}
	key, _, _ = strings.CutLast(key, ":")
	return strings.TrimSuffix(strings.ToLower(key), ".")
}

// ErrTaken means that another block or plugin already serves the zone.
var ErrTaken = errors.New("the zone is already configured")

// taken returns an error if a block or a plugin refers to the zone or to a subdomain of it.
func (f *Corefile) taken(zone string) error {
	for _, b := range f.Blocks {
		for _, key := range b.Keys {
			if z := zoneOf(key); z == zone || strings.HasSuffix(z, "."+zone) {
				return fmt.Errorf("line %d: %w: a server block serves %s", b.Line, ErrTaken, key)
			}
		}
		for _, d := range b.Directives {
			for _, arg := range d.Args {
				if z := zoneOf(arg); z == zone || strings.HasSuffix(z, "."+zone) {
					return fmt.Errorf("line %d: %w: the plugin %s in the block %s refers to %s", d.Line, ErrTaken, d.Name, strings.Join(b.Keys, ", "), arg)
				}
			}
		}
	}
	return nil
}
