package yamlfile

import "testing"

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
