package yamlfile

import "testing"

func TestUnescapeSlashesChangesOnlyJSON(t *testing.T) {
	for text, want := range map[string]string{
		`{"name": "shop\/cart"}`: `{"name": "shop/cart"}`,
		`["a\\/b", "c\\\/d"]`:    `["a\\/b", "c\\/d"]`,
		"\ufeff" + `["a\/b"]`:    "\ufeff" + `["a/b"]`,
		`regex: a\/b`:            `regex: a\/b`,
	} {
		if got := string(UnescapeSlashes([]byte(text))); got != want {
			t.Errorf("%s became %s, want %s", text, got, want)
		}
	}
}
