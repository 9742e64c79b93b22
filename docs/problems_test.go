package docs_test

import (
	"go/ast"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/test/manual"
)

// problemComment describes codes in the file that reports them: "Problem disk-low (warning): The disk is nearly full."
var problemComment = regexp.MustCompile(`(?s)^Problems? ([a-z, -]+?)(?: \((.*?)\))?: (.*)`)

func TestTheReferenceOfProblemsIsCurrent(t *testing.T) {
	ofReplicas, ofClusters := filesWithChecks(t)
	table := problemTable(t, ofReplicas, append(problems(ofReplicas), builtCodes()...), manual.Header("code", "severity", "meaning"))
	manual.Generated(t, "problems.md", "replicas", table, *update)

	table = problemTable(t, ofClusters, notedCodes(ofClusters), manual.Header("code", "meaning"))
	manual.Generated(t, "problems.md", "clusters", table, *update)
}

// problemTable returns a row for each description in the files. It fails unless these cover exactly the codes.
func problemTable(t *testing.T, files []*ast.File, codes []string, header string) string {
	rows := map[string]string{}
	var described []string
	for _, file := range files {
		for _, comment := range file.Comments {
			for paragraph := range strings.SplitSeq(comment.Text(), "\n\n") {
				m := problemComment.FindStringSubmatch(paragraph)
				if m == nil {
					continue
				}
				names := strings.Split(m[1], ", ")
				described = append(described, names...)
				cells := []string{"`" + strings.Join(names, "`, `") + "`", m[2], m[3]}
				rows[m[1]] = manual.Row(slices.DeleteFunc(cells, func(cell string) bool { return cell == "" })...)
			}
		}
	}
	manual.Same(t, "problem", `a comment "Problem CODE (SEVERITY): TEXT"`, codes, described)
	for _, code := range slices.Sorted(maps.Keys(rows)) {
		header += rows[code]
	}
	return header
}

// filesWithChecks returns the sources of packages diagnose and link, and the files that use their mechanisms.
func filesWithChecks(t *testing.T) (ofReplicas, ofClusters []*ast.File) {
	for dir, all := range packages(t) {
		for _, f := range all {
			uses := func(pkg string) bool {
				return slices.ContainsFunc(f.Imports, func(i *ast.ImportSpec) bool { return strings.HasSuffix(text(i.Path), pkg) })
			}
			switch {
			case dir == "../kube/link", dir == "../internal/kube/installed", uses("/internal/kube/installed"):
				ofClusters = append(ofClusters, f)
			case dir == "../federation/internal/diagnose", uses("/internal/feature"):
				ofReplicas = append(ofReplicas, f)
			}
		}
	}
	return ofReplicas, ofClusters
}

// notedCodes returns the codes in calls such as e.Note(feature.Warning, "code", expected, found, action).
func notedCodes(files []*ast.File) (codes []string) {
	for _, f := range files {
		ast.Inspect(f, func(n ast.Node) bool {
			call, is := n.(*ast.CallExpr)
			if is && slices.Contains([]string{"Note", "note", "noteIn"}, called(call)) && len(call.Args) > 4 {
				if code := text(call.Args[len(call.Args)-4]); code != "" {
					codes = append(codes, code)
				}
			}
			return true
		})
	}
	return unique(codes)
}

// builtCodes returns the codes that are put together from the name of a state or of a certificate.
func builtCodes() []string {
	codes := []string{"intermediate-expiring", "root-expiring"}
	for r := catalog.Reachable + 1; r <= catalog.Out; r++ {
		codes = append(codes, "region-"+r.String())
	}
	return codes
}

// problems returns the codes that are given to problems.
func problems(files []*ast.File) []string {
	var codes []string
	note := func(e ast.Expr) {
		if s := text(e); s != "" && !slices.Contains(codes, s) {
			codes = append(codes, s)
		}
	}
	for _, f := range files {
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.KeyValueExpr:
				if key, ok := n.Key.(*ast.Ident); ok && strings.EqualFold(key.Name, "code") {
					note(n.Value)
				}
			case *ast.CompositeLit: // problem{severity, code, ...}
				if len(n.Elts) > 2 && severities[nameOf(n.Elts[0])] {
					note(n.Elts[1])
				}
			case *ast.AssignStmt:
				for i, to := range n.Lhs {
					if field, ok := to.(*ast.SelectorExpr); ok && strings.EqualFold(field.Sel.Name, "code") && i < len(n.Rhs) {
						note(n.Rhs[i])
					}
				}
			}
			return true
		})
	}
	return codes
}

var severities = map[string]bool{"severe": true, "warning": true, "info": true}

func nameOf(e ast.Expr) string {
	if id, ok := e.(*ast.Ident); ok {
		return id.Name
	}
	return ""
}
