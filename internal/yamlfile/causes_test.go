package yamlfile

import (
	"strings"
	"testing"
)

const cake = "kind: Recipe\nname: cake\nspec:\n  title: a cake\n  serves: 8\n"

func TestTheCauseIsNamedWhereNobodySeesIt(t *testing.T) {
	edit := func(from, to string) string { return strings.Replace(cake, from, to, 1) }
	for name, tt := range map[string]struct{ file, want string }{
		"tab":                        {edit("  serves", "\tserves"), "line 5: indented with a tab"},
		"tab behind spaces":          {edit("  serves", "  \tserves"), "line 5: indented with a tab"},
		"no-break space, indenting":  {edit("  serves", "\u00a0 serves"), "line 5: a no-break space"},
		"no-break space after colon": {edit("serves: 8", "serves:\u00a08"), "line 5: a no-break space"},
		"no-break space at the end":  {edit("serves: 8", "serves: 8\u00a0"), "line 5: a no-break space"},
		"curly quotes":               {edit("serves: 8", "serves: “8”"), "line 5: curly quotes"},
		"Markdown fence":             {"```yaml\n" + cake + "```\n", "line 1: a Markdown fence"},
		"Latin-1":                    {edit("a cake", "a g\xe2teau"), "line 4: byte 0xe2 is not UTF-8"},
		"control character":          {edit("a cake", "a\x00cake"), "line 4: a control character (0x00)"},
		"UTF-16 that is cut":         {"\xff\xfek\x00\x00", "line 1: the file is UTF-16"},
		"UTF-16 without a mark":      {"k\x00i\x00n\x00d\x00:\x00", "line 1: the file is UTF-16"},
		"compressed":                 {"\x1f\x8b\x08\x00\x00", "line 1: the file is compressed"},
		"a web page":                 {"\n<!DOCTYPE html>\n<html><title>404: Not Found</title>\n", "line 1: this is a web page"},
		"a web page that is YAML":    {"<html>\n", "line 1: this is a web page"},
		"merge conflict":             {edit("spec:", "<<<<<<< HEAD\nspec:"), "line 3: the mark of a merge conflict"},
		"template, a value":          {edit("cake\nspec", "{{ .Name }}\nspec"), "line 2: a template that was not filled in"},
		"template, a line":           {edit("spec:", "{{- if .Spec }}\nspec:"), "line 3: a template that was not filled in"},
	} {
		_, err := parse(tt.file)
		if err == nil || !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%s: expected %s, found %v", name, tt.want, err)
			continue
		}
		if name != "Markdown fence" && strings.Count(err.Error(), "\n") > 0 {
			t.Errorf("%s: expected the cause alone, found %v", name, err)
		}
	}
}

// Text may have all of these; they are named only where something cannot be read.
func TestWhatIsOnlyTextIsNotBlamed(t *testing.T) {
	const text = "# 10\u00a0km, “quoted”, {{ x }}\n" + "kind: Recipe\nname: cake\nspec:\n  title: 10\u00a0“km” {{ x }}\n  steps:\n    - text: |\n        code\n        \t```\n"
	if _, err := parse(text); err != nil {
		t.Errorf("found %v", err)
	}
	_, err := parse(strings.Replace(text, "steps", "stages", 1))
	if err == nil || !strings.Contains(err.Error(), "spec.stages: unknown field") || strings.Contains(err.Error(), "no-break") {
		t.Errorf("expected the unknown field, found %v", err)
	}
}

func TestNumbersAndBooleansMayBeInQuotes(t *testing.T) {
	got, err := parse("kind: Recipe\nname: cake\nspec: {title: a, serves: \"8\", vegan: \"true\", degrees: '180', grams: {flour: \"500\"}}\n")
	if err != nil {
		t.Fatal(err)
	}
	if s := got[0].Spec; *s.Serves != 8 || !s.Vegan || s.Degrees != 180 || s.Grams["flour"] != 500 {
		t.Errorf("found %+v", s)
	}
}

func TestWhatBelongsElsewhereIsNamed(t *testing.T) {
	for file, want := range map[string]string{
		"apiVersion: example.org/v1\nkind: Recipe\nmetadata: {name: cake}\nspec: {title: a}\n": "line 1: this is a Kubernetes object, which belongs to kubectl apply; expected kind: Recipe, name and spec",
		"kind: Policy\nname: a\nspec: {regionOrder: [a]}\n":                                    `line 1: kind: expected "Recipe", found "Policy"`,
		"services:\n- name: shop/a\n":                                                          "line 1: this is a services file, which belongs to federator apply -f FILE; expected kind: Recipe, name and spec",
	} {
		if _, err := parse(file); err == nil || err.Error() != want {
			t.Errorf("%s: expected %s, found %v", file, want, err)
		}
	}
}

func TestNumbersMayBeText(t *testing.T) {
	got, err := parse("kind: Recipe\nname: 007\nspec: {title: 1.10, steps: [{text: true}]}\n")
	if err != nil || got[0].Name != "007" || got[0].Spec.Title != "1.10" || got[0].Spec.Steps[0].Text != "true" {
		t.Errorf("found %+v, %v", got, err)
	}
}

func FuzzExplained(f *testing.F) {
	for _, seed := range []string{cake, "\t", "\u00a0", "```", "\xff", "\xff\xfe", "a: “", "\ufeff"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		lines := strings.Count(string(data), "\n") + 1
		for _, m := range Explained(data, nil) {
			if m.Line < 1 || m.Line > lines || m.Column < 1 || m.Reason == "" {
				t.Errorf("%+v in a text of %d lines", m, lines)
			}
		}
	})
}
