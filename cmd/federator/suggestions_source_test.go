package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// This file extracts the strings that mention a federator command from the Go source, for TestEverySuggestedCommandParses.

// unknown stands for a part of a message that is computed at run time.
const unknown = "\x00"

// messageKind says where a string of the source is shown.
type messageKind int

const (
	runtimeMessage messageKind = iota // an error, a log line or a remedy
	helpText                          // describes commands, and need not spell out their arguments
	helpExample                       // shell commands
)

// message is a string expression of the source that contains "federator ".
type message struct {
	position, text string
	kind           messageKind
}

// sourceMessages returns the messages of the product's Go files.
func sourceMessages(t *testing.T) (all []message) {
	t.Helper()
	const root = "../.."
	skippedDirs := []string{"test", "test/support", "tools", "docs", "internal/api/pb"}
	files := token.NewFileSet()
	err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		relative, _ := filepath.Rel(root, path)
		switch {
		case err != nil:
			return err
		case e.IsDir() && path != root && (strings.HasPrefix(e.Name(), ".") || slices.Contains(skippedDirs, relative)):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err == nil {
			all = append(all, fileMessages(files, file)...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func fileMessages(files *token.FileSet, file *ast.File) (all []message) {
	for _, declaration := range file.Decls {
		r := stringReader{files: files, kinds: map[ast.Node]messageKind{}, variables: map[string]string{}}
		ast.Inspect(declaration, r.visit)
		all = append(all, r.messages...)
	}
	return all
}

// stringReader evaluates the string expressions of one declaration as far as they are constant.
type stringReader struct {
	files     *token.FileSet
	kinds     map[ast.Node]messageKind
	variables map[string]string // the variables whose value contains a command
	messages  []message
}

func (r *stringReader) visit(n ast.Node) bool {
	noteHelp(n, r.kinds)
	if assignment, ok := n.(*ast.AssignStmt); ok && assignment.Tok == token.DEFINE {
		if text, _ := r.value(assignment.Rhs[0]); strings.HasPrefix(text, "federator ") {
			r.variables[lastName(assignment.Lhs[0])] = text
		}
	}
	e, ok := n.(ast.Expr)
	if !ok || !isStringExpression(e) {
		return true
	}
	text, operands := r.value(e)
	if strings.Contains(text, "federator ") {
		r.messages = append(r.messages, message{strings.TrimPrefix(r.files.Position(e.Pos()).String(), "../../"), text, r.kinds[e]})
	}
	for _, operand := range operands { // such as a call of fmt.Sprintf within a concatenation
		ast.Inspect(operand, r.visit)
	}
	return false
}

// noteHelp marks the expressions below n that are the help of a command or a flag.
func noteHelp(n ast.Node, kinds map[ast.Node]messageKind) {
	fields := map[string]messageKind{"Short": helpText, "Long": helpText, "Example": helpExample}
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		kinds[n.Value] = fields[lastName(n.Key)]
	case *ast.AssignStmt:
		kinds[n.Rhs[0]] = fields[lastName(n.Lhs[0])]
	case *ast.CallExpr:
		// The last argument of pflag's StringVar, BoolVarP and so on is the flag's help.
		if name := lastName(n.Fun); len(n.Args) > 0 && strings.HasSuffix(strings.TrimSuffix(name, "P"), "Var") {
			kinds[n.Args[len(n.Args)-1]] = helpText
		}
	}
}

// lastName returns c for both c and a.b.c.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func isStringExpression(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit:
		return e.Kind == token.STRING
	case *ast.BinaryExpr:
		return e.Op == token.ADD
	case *ast.CallExpr:
		return buildsCommand(e)
	}
	return false
}

// buildsCommand recognizes the functions that write a command for a cluster. Their
// last two arguments are the subcommand and what follows --context.
func buildsCommand(call *ast.CallExpr) bool {
	name := lastName(call.Fun)
	if (name != "Federator" && name != "Command") || len(call.Args) < 2 {
		return false
	}
	if lastName(call.Args[0]) == "ctx" { // the demo's Lab.Federator runs a command, and suggests none
		return false
	}
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok && lastName(selector.X) == "exec" {
		return false
	}
	_, subcommandIsVariable := call.Args[len(call.Args)-2].(*ast.Ident)
	return !subcommandIsVariable
}

var formatVerb = regexp.MustCompile(`%(\[\d+\])?[-+#.0-9]*[sdqvwx]`)

// value returns the text of an expression, and its operands that were taken as unknown.
func (r *stringReader) value(e ast.Expr) (text string, operands []ast.Expr) {
	join := func(left ast.Expr, separator string, right ast.Expr) (string, []ast.Expr) {
		leftText, leftOperands := r.value(left)
		rightText, rightOperands := r.value(right)
		return leftText + separator + rightText, append(leftOperands, rightOperands...)
	}
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return formatVerb.ReplaceAllString(text, unknown), nil
		}
	case *ast.Ident:
		if text, ok := r.variables[e.Name]; ok {
			return text, nil
		}
	case *ast.BinaryExpr:
		return join(e.X, "", e.Y)
	case *ast.CallExpr:
		if buildsCommand(e) {
			text, operands = join(e.Args[len(e.Args)-2], " --context CLUSTER ", e.Args[len(e.Args)-1])
			return "federator " + text, operands
		}
	}
	return unknown, []ast.Expr{e}
}
