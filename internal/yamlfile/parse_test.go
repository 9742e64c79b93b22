package yamlfile

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
)

// count returns the number of nodes of a tree, and fails at an alias or a merge key.
func count(t *testing.T, n *yaml.Node) int {
	total := 1
	for i, child := range n.Content {
		if child.Kind == yaml.AliasNode || n.Kind == yaml.MappingNode && i%2 == 0 && isMergeKey(child) {
			t.Fatalf("line %d was not expanded", child.Line)
		}
		total += count(t, child)
	}
	return total
}

// hasUnusualKey reports whether a key is "<<", or is not text, such as 0 or null. If a mapping with such a key is merged,
// the library's result depends on the other keys: it may convert the key to text, or drop it.
func hasUnusualKey(n *yaml.Node) bool {
	for i, child := range n.Content {
		isKey := n.Kind == yaml.MappingNode && i%2 == 0
		if isKey && (child.Tag != "!!str" || child.Value == "<<") || hasUnusualKey(child) {
			return true
		}
	}
	return false
}

// FuzzParse compares the values with those of the library, which expands aliases itself when it
// decodes into Go values.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		"a: &a [1, {b: 2}]\nc: *a\nd: [*a, *a]",
		"a: &a {x: 1, z: 1}\nb: &b {<<: *a, x: 2, w: 2}\nc: {w: 3, <<: [*b, {x: 4, v: 4}]}",
		"a: &k key\n*k : 1",
		"a: &a 1\nb: *a\nc: &a 2\nd: *a",
		`a: {"<<": {b: 1}}`,
		"a: &a {0: }\nb: {<<: *a, w: }",
		`a: {<<: {"<<": 1}}`,
		"a: {!!merge b: {c: 1}}",
		"a: &m <<\nb: {*m : {c: 1}}",
		"a: &a [*a]",
		`{"a": "\\/"}`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		all, err := Parse([]byte(text))
		if err != nil || len(all) == 0 {
			return
		}
		if nodes := count(t, all[0]); nodes > 3*len(text)+2+MaxAliasedValues {
			t.Fatalf("%d bytes have %d nodes", len(text), nodes)
		}
		mayMerge := strings.Count(text, "<<") > strings.Count(text, `"<<"`)
		if mayMerge && hasUnusualKey(all[0]) {
			return
		}
		var got, want map[string]any
		if yaml.Unmarshal([]byte(text), &want) != nil || all[0].Decode(&got) != nil || want == nil {
			return
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("expected %v, found %v", want, got)
		}
	})
}

func TestAliasesThatCannotBeExpandedAreRefused(t *testing.T) {
	laughs := "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n"
	for i := 1; i < 30; i++ {
		laughs += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 10))
	}
	var keys strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&keys, "k%d: 1, ", i)
	}
	const tooLarge = "the aliases of the file expand to more than"
	for name, test := range map[string]struct{ text, want string }{
		"nested aliases":         {laughs, "line 6: " + tooLarge},
		"a long text":            {"a: &a " + strings.Repeat("x", 1<<20) + "\nb: [" + strings.Repeat("*a, ", 17) + "]", "line 2: " + tooLarge},
		"several documents":      {"&a [" + strings.Repeat("x,", 10_000) + "]" + strings.Repeat("\n--- [*a]", 101), tooLarge},
		"nested merge keys":      {strings.Repeat("{<<: ", 1001) + "{" + keys.String() + strings.Repeat("}", 1002), tooLarge},
		"a cycle":                {"a: &a\n  b: *a", "line 2: the alias *a is inside its own anchor"},
		"a merged list":          {"a: &a [1]\nb: {<<: *a}", `the merge key "<<" requires key: value pairs`},
		"a repeated merge key":   {"a: &a {}\nb:\n  <<: *a\n  <<: *a", `line 4: the merge key "<<" is repeated`},
		"many list items":        {strings.Repeat("- an item with a long text\n", MaxPlainItems+1), "list items, and the limit is 250000"},
		"many very short values": {strings.Repeat("a:\n", 1<<20), "values, and the limit for its size is"},
	} {
		_, err := Parse([]byte(test.text))
		if _, refused := errors.AsType[Mistakes](err); !refused || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: expected %q, found %v", name, test.want, err)
		}
	}
}

func TestTheMostCompactValidFilesAreNotTooLarge(t *testing.T) {
	for _, item := range []string{
		"{address: 10.1.0.1, zone: a},", `{"address":"10.1.0.1","zone":"a","weight":1},`, "- address: ::1 # a\n", "{name: p1, port: 81}, ",
	} {
		if err := CheckSize([]byte(strings.Repeat(item, 8<<20/len(item)))); err != nil {
			t.Errorf("%q: %v", item, err)
		}
	}
}

func TestJSONObjectsMayFollowEachOther(t *testing.T) {
	all, err := Parse([]byte("\ufeff{\n\t\"a\": \"\\ud83d\\ude00 \\/ \\\\ud83d\\\\/\"\n}\n\n  {\"a\": \"b\"}{\"a\": \"c\"}\n"))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, document := range all {
		value := document.Content[1]
		got = append(got, fmt.Sprint(value.Line, " ", value.Value))
	}
	if diff := cmp.Diff([]string{"2 \U0001f600 / \\ud83d\\/", "5 b", "6 c"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestWholeNumbers(t *testing.T) {
	for text, want := range map[string]int64{
		"1e+06": 1e6, "1.5e+06": 15e5, "80.0": 80, "1_000": 1000, "0x10": 16, "0o17": 15, "010": 10, "+5": 5, "-5": -5,
	} {
		if got, ok := WholeNumber(text); !ok || got != want {
			t.Errorf("%s: expected %d, found %d, %v", text, want, got, ok)
		}
	}
	for _, text := range []string{"", "1.5", "1e-1", "1e30", "NaN", "Inf", "1,000", "1.000", "10%"} {
		if got, ok := WholeNumber(text); ok {
			t.Errorf("%q: expected no number, found %d", text, got)
		}
	}
}

func TestParseUnescapesSlashesOnlyInJSON(t *testing.T) {
	for text, want := range map[string]string{
		`["shop\/cart"]`:        "shop/cart",
		`["a\\/b"]`:             `a\/b`,
		"\ufeff" + `["c\\\/d"]`: `c\/d`,
		`- a\/b`:                `a\/b`,
	} {
		if roots, err := Parse([]byte(text)); err != nil || roots[0].Content[0].Value != want {
			t.Errorf("%s: expected %s, found %v, %v", text, want, roots, err)
		}
	}
}

func TestParseQuotesTheLineOfASyntaxError(t *testing.T) {
	const tab = "not valid YAML: found character that cannot start any token"
	for text, want := range map[string]string{
		"a:\r\n\tb: 1\r\n":                       "line 2: " + tab + `; the line is "\tb: 1"`,
		"\xff\xfea\x00:\x00\n\x00\t\x00b\x00":    "line 2: " + tab + `; the line is "\tb"`,
		"a: 1\n---\nb:\n\tc: “d”":                "line 4: " + tab + `; the line is "\tc: “d”"`,
		"a: 1\nb: c\n\n\td: e\n":                 `line 4: not valid YAML: found a tab character that violates indentation; the line is "\td: e"`,
		"kind: Secret\ndata:\n\tkey: c2VjcmV0\n": "line 3: " + tab,
		"```yaml\na: 1\n":                        "line 1: " + tab + "; the line is \"```yaml\"",
		"a: 1\nb: {c: 1\nd: 2\n":                 `line 2: not valid YAML: did not find expected ',' or '}'; the line is "b: {c: 1"`,
		"a: [\n":                                 `line 1: not valid YAML: did not find expected node content; the line is "a: ["`,
		"a: 1\nb: \xfc\n":                        "not valid YAML: invalid leading UTF-8 octet",
		"a:\n\tPassword: hunter2\n":              "line 2: " + tab,
	} {
		if _, err := Parse([]byte(text)); err == nil || err.Error() != want {
			t.Errorf("%q: expected %s, found %v", text, want, err)
		}
	}
}
