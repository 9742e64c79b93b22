package docs_test

import (
	"go/ast"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/manual"
)

var metricName = regexp.MustCompile(`^federator_[a-z0-9_]*[a-z0-9]$`)

func TestTheReferenceOfMetricsIsCurrent(t *testing.T) {
	items := map[string]string{}
	for _, files := range packages(t) {
		for _, m := range metricsOf(files) {
			if m.help == "" {
				t.Errorf("%s: expected its help text beside its name", m.name)
			}
			items[m.name] = manual.Item(m.heading(), m.help)
		}
	}
	list := ""
	for _, name := range slices.Sorted(maps.Keys(items)) {
		list += items[name]
	}
	manual.Generated(t, "reference/metrics.md", "metrics", list, *update)
}

func TestEveryMetricThatAPageNamesExists(t *testing.T) {
	listed := manual.Metrics(t, "reference/metrics.md")
	named := regexp.MustCompile("`(federator_[a-z0-9_]*[a-z0-9])[`{]")
	for _, path := range pages(t) {
		for _, m := range named.FindAllStringSubmatch(page(t, path), -1) {
			if _, exists := listed[m[1]]; !exists {
				t.Errorf("%s names the metric %s, which the program does not have", path, m[1])
			}
		}
	}
}

// metric is a declaration in the sources.
type metric struct {
	name, help string
	// options is the type that has the name, such as GaugeOpts, or "" for a descriptor.
	options string
	labels  []string
}

// heading returns the name with the labels, and the type unless the name implies it.
func (m metric) heading() string {
	heading := "`" + m.name + "`"
	if len(m.labels) > 0 {
		heading = "`" + m.name + "{" + strings.Join(m.labels, ", ") + "}`"
	}
	if m.kind() != manual.ImpliedType(m.name) {
		heading += " (" + m.kind() + ")"
	}
	return heading
}

// kind follows from the options, or else from Prometheus's conventions for names.
func (m metric) kind() string {
	switch {
	case m.options != "":
		return strings.ToLower(strings.TrimSuffix(m.options, "Opts"))
	case strings.HasSuffix(m.name, "_total"):
		return "counter"
	case strings.HasSuffix(m.name, "_duration_seconds") || strings.HasPrefix(m.help, "Histogram"):
		return "histogram"
	case strings.HasPrefix(m.help, "Sum and count"):
		return "summary"
	}
	return "gauge"
}

// metricsOf finds the metrics of a package in two forms: options with Name and Help, and a call whose first two arguments
// are those. Labels are the arguments that follow.
func metricsOf(files []*ast.File) (found []metric) {
	prefixes := prefixing(files)
	nameOf := func(e ast.Expr, prefix string) string {
		if call, is := e.(*ast.CallExpr); is && len(call.Args) == 1 {
			prefix = prefixes[called(call)]
			e = call.Args[0]
		}
		if text(e) == "" || !metricName.MatchString(prefix+text(e)) {
			return ""
		}
		return prefix + text(e)
	}
	for _, f := range files {
		ast.Inspect(f, func(n ast.Node) bool {
			call, is := n.(*ast.CallExpr)
			if !is || len(call.Args) == 0 {
				return true
			}
			var m metric
			rest := call.Args[1:]
			if options, is := call.Args[0].(*ast.CompositeLit); is {
				m.name = nameOf(valueOf(options, "Name"), "")
				m.help = strings.Join(textsOf(valueOf(options, "Help")), "")
				m.options = called(&ast.CallExpr{Fun: options.Type})
				m.labels = keysOf(valueOf(options, "ConstLabels"))
			} else if len(rest) > 0 {
				m.name = nameOf(call.Args[0], prefixes[called(call)])
				m.help = strings.Join(textsOf(rest[0]), "")
				m.labels = fixedLabels(f, called(call))
				rest = rest[1:]
			}
			if m.name != "" {
				m.labels = append(m.labels, textsOf(rest...)...)
				found = append(found, m)
			}
			return true
		})
	}
	return found
}

// fixedLabels returns the labels that a function of the file gives to every descriptor.
func fixedLabels(f *ast.File, name string) (labels []string) {
	ast.Inspect(f, func(n ast.Node) bool {
		if declared, _, body := function(n); declared == name && body != nil {
			ast.Inspect(body, func(n ast.Node) bool {
				if call, is := n.(*ast.CallExpr); is && called(call) == "NewDesc" {
					labels = textsOf(call.Args[2])
				} else if is && strings.HasSuffix(called(call), "Vec") {
					labels = textsOf(call.Args[1])
				}
				return true
			})
		}
		return true
	})
	return labels
}

// textsOf returns the string literals that the expressions consist of, also through the variables of the file.
func textsOf(expressions ...ast.Expr) (texts []string) {
	for _, e := range expressions {
		switch e := e.(type) {
		case *ast.BasicLit:
			if text(e) != "" {
				texts = append(texts, text(e))
			}
		case *ast.BinaryExpr:
			texts = append(texts, textsOf(e.X, e.Y)...)
		case *ast.CompositeLit:
			texts = append(texts, textsOf(e.Elts...)...)
		case *ast.CallExpr:
			if slices.Contains([]string{"append", "Concat", "Clone", "Clip"}, called(e)) {
				texts = append(texts, textsOf(e.Args...)...)
			}
		case *ast.Ident:
			if e.Obj != nil {
				texts = append(texts, textsOf(initialValue(e))...)
			}
		}
	}
	return texts
}

// initialValue returns the expression with which a variable or a constant was declared, or nil.
func initialValue(name *ast.Ident) ast.Expr {
	switch d := name.Obj.Decl.(type) {
	case *ast.AssignStmt:
		if i := slices.IndexFunc(d.Lhs, func(e ast.Expr) bool { return nameOf(e) == name.Name }); len(d.Lhs) == len(d.Rhs) {
			return d.Rhs[i]
		}
	case *ast.ValueSpec:
		if i := slices.IndexFunc(d.Names, func(e *ast.Ident) bool { return e.Name == name.Name }); len(d.Names) == len(d.Values) {
			return d.Values[i]
		}
	}
	return nil
}

// keysOf returns the keys of a map literal.
func keysOf(e ast.Expr) (keys []string) {
	if literal, is := e.(*ast.CompositeLit); is {
		for _, pair := range literal.Elts {
			keys = append(keys, text(pair.(*ast.KeyValueExpr).Key))
		}
	}
	return keys
}

func valueOf(literal *ast.CompositeLit, key string) ast.Expr {
	for _, e := range literal.Elts {
		if pair, is := e.(*ast.KeyValueExpr); is && nameOf(pair.Key) == key {
			return pair.Value
		}
	}
	return nil
}

// prefixing returns the functions that put "federator_ROOM_" before their first
// parameter, themselves or by calling one that does.
func prefixing(files []*ast.File) map[string]string {
	known := map[string]string{}
	for {
		before := len(known)
		for _, f := range files {
			ast.Inspect(f, func(n ast.Node) bool {
				name, kind, body := function(n)
				if body == nil || len(kind.Params.List) == 0 || len(kind.Params.List[0].Names) == 0 {
					return true
				}
				if prefix := prefixOf(body, kind.Params.List[0].Names[0].Name, known); prefix != "" {
					known[name] = prefix
				}
				return true
			})
		}
		if len(known) == before {
			return known
		}
	}
}

// function takes a declared function, or one that is assigned to a variable, apart.
func function(n ast.Node) (string, *ast.FuncType, *ast.BlockStmt) {
	switch n := n.(type) {
	case *ast.FuncDecl:
		return n.Name.Name, n.Type, n.Body
	case *ast.AssignStmt:
		if len(n.Lhs) != 1 || len(n.Rhs) != 1 {
			break
		}
		name, named := n.Lhs[0].(*ast.Ident)
		f, isFunc := n.Rhs[0].(*ast.FuncLit)
		if named && isFunc {
			return name.Name, f.Type, f.Body
		}
	}
	return "", nil, nil
}

// prefixOf returns what body puts before the parameter, "" if nothing.
func prefixOf(body *ast.BlockStmt, parameter string, known map[string]string) (prefix string) {
	is := func(e ast.Expr) bool {
		id, ok := e.(*ast.Ident)
		return ok && id.Name == parameter
	}
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			if s := text(n.X); is(n.Y) && strings.HasPrefix(s, "federator_") {
				prefix = s
			}
		case *ast.CallExpr:
			if p, ok := known[called(n)]; ok && len(n.Args) > 0 && is(n.Args[0]) {
				prefix = p
			}
			if called(n) == "BuildFQName" && len(n.Args) == 3 {
				if last, ok := n.Args[2].(*ast.BinaryExpr); ok && is(last.Y) {
					prefix = text(n.Args[0]) + "_" + text(n.Args[1]) + "_" + text(last.X)
				}
			}
		}
		return true
	})
	return prefix
}

// nameOf returns the name of an identifier, and "" for any other expression.
func nameOf(e ast.Expr) string {
	if id, ok := e.(*ast.Ident); ok {
		return id.Name
	}
	return ""
}
