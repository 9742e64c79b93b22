package promises

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestWhatBreaksUsersOfAPackage(t *testing.T) {
	for _, tt := range []struct{ name, released, now, broken string }{
		{"a new name", `func F()`, `func F(); func G()`, ""},
		{"a name that is gone", `func F(); func G()`, `func F()`, "shop.G"},
		{"another parameter", `func F(int)`, `func F(string)`, "shop.F"},
		{"another name of a parameter", `func F(a int)`, `func F(b int)`, ""},
		{"another spelling of a type", `func F(interface{})`, `func F(any)`, ""},
		{"another value of a constant", `const C = 1`, `const C = 2`, ""},
		{"another type of a constant", `const C = 1`, `const C = "1"`, "shop.C"},
		{"another type of a variable", `var V int`, `var V uint`, "shop.V"},
		{"a new field", `type T struct{ A int }`, `type T struct{ A, B int }`, ""},
		{"a field that is gone", `type T struct{ A, B int }`, `type T struct{ A int }`, "shop.T.B"},
		{"another name of a field in files", "type T struct{ A int `json:\"a\"` }", "type T struct{ A int `json:\"b\"` }", "shop.T.A"},
		{"a struct that can no longer be compared", `type T struct{ A int }`, `type T struct{ A int; B []int }`, "shop.T"},
		{"a struct that can be compared now", `type T struct{ A int; b []int }`, `type T struct{ A int }`, ""},
		{"a method that is gone", `type T int; func (T) M()`, `type T int`, "(*shop.T).M shop.T.M"},
		{"a method that needs a pointer now", `type T int; func (T) M()`, `type T int; func (*T) M()`, "shop.T.M"},
		{"a method that needs no pointer any more", `type T int; func (*T) M()`, `type T int; func (T) M()`, ""},
		{"a new method of an interface", `type I interface{ M() }`, `type I interface{ M(); N() }`, "shop.I"},
		{"a new method of an interface that others cannot have", `type I interface{ M(); m() }`, `type I interface{ M(); N(); m() }`, ""},
		{"a method of such an interface that is gone", `type I interface{ M(); m() }`, `type I interface{ m() }`, "shop.I.M"},
		{"a renamed type", `type T struct{ A *T }; func F([]T)`, `type U struct{ A *U }; type T = U; func F([]U)`, ""},
		{"a renamed type without its old name", `type T struct{ A int }`, `type U struct{ A int }`, "shop.T shop.T shop.T.A"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			breaks(t, "shop", tt.released, tt.now, tt.broken)
		})
	}
	t.Run("a new call of gRPC", func(t *testing.T) {
		breaks(t, "peering/pb", `type Client interface{ M() }`, `type Client interface{ M(); N() }`, "")
	})
}

// setRelease overrides the flag -release for one test.
func setRelease(t *testing.T, value bool) {
	before := *release
	*release = value
	t.Cleanup(func() { *release = before })
}

func TestAReleaseOnlyAdds(t *testing.T) {
	l := List{Path: filepath.Join(t.TempDir(), "list"), Renamed: map[string]string{"shop.T": "shop.U"}}
	if err := os.WriteFile(l.Path, []byte("shop.F: func(shop.T)\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for i, expected := range []string{"shop.F: func(shop.T)\n", "shop.F: func(shop.T)\nshop.F: func(shop.U)\nshop.G: func()\n"} {
		setRelease(t, i == 1)
		l.Keep(t, []string{"shop.G: func()", "shop.F: func(shop.U)"})
		if found, err := os.ReadFile(l.Path); err != nil || string(found) != expected {
			t.Errorf("expected %q, found %q, %v", expected, found, err)
		}
	}
}

// breaks checks which names of a package are said to be broken when its declarations
// change.
func breaks(t *testing.T, path, released, now, expected string) {
	t.Helper()
	renamed := map[string]string{}
	before := exported(compiled(t, path, released), map[string]string{})
	present := exported(compiled(t, path, now), renamed)
	var names []string
	for _, message := range (List{Renamed: renamed}).broken(before, present) {
		_, line, _ := strings.Cut(message, "expected: ")
		name, _, _ := strings.Cut(line, ": ")
		names = append(names, name)
	}
	slices.Sort(names)
	if found := strings.Join(names, " "); found != expected {
		t.Errorf("expected %q to be broken, found %q", expected, found)
	}
}

// compiled returns the package that some declarations make.
func compiled(t *testing.T, path, declarations string) *types.Package {
	t.Helper()
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "shop.go", "package shop; "+declarations, 0)
	if err != nil {
		t.Fatal(err)
	}
	pkg, err := (&types.Config{IgnoreFuncBodies: true}).Check(module+path, files, []*ast.File{f}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return pkg
}
