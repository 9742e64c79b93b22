package traffic

import (
	"regexp"
	"strings"
	"testing"
	"unicode"
)

func TestExpandAnyCase(t *testing.T) {
	for written, want := range map[string]string{
		`(?i)/api/v[0-9]+.*`:   `/[Aa][Pp][Ii]/[Vv][0-9]+.*`,
		`(?i)/a(/|$)(?:[^/]*)`: `/[Aa](/|$)(?:[^/]*)`,
		`(?i)\d\.\x41%C3b{2}`:  `\d\.[Aa]%C3[Bb]{2}`,
		`(?i)[a-c]`:            `[\x00A-Ca-c]`,
		`/a`:                   `/a`,
	} {
		if found, _ := ExpandAnyCase(written); found != want {
			t.Errorf("%s: expected %s, found %s", written, want, found)
		}
	}
}

// FuzzExpandAnyCase compares the result with Go's own reading of the flag.
func FuzzExpandAnyCase(f *testing.F) {
	for _, expression := range []string{`/[^a-c]k`, `/[\w-]\x6b`, `/[^\W]K`, `/[s-]\S`, `/[\]a]k\b`, `/[k]k`, `/[^k\n]k`, `/(?P<k>a)`, `/[a`} {
		for _, path := range []string{"/Ak", "/dK", "/-k", "/SK", "/]K", "/Kk"} {
			f.Add(expression, path)
		}
	}
	f.Fuzz(func(t *testing.T, expression, path string) {
		expanded, _ := ExpandAnyCase(anyCaseFlag + expression)
		isPath := !strings.ContainsFunc(path, func(r rune) bool { return r <= ' ' || r > unicode.MaxASCII })
		if ValidateRegex(expanded) != nil || !isPath || strings.Contains(expression, "%") {
			return
		}
		want := regexp.MustCompile(`^(?i:` + expression + `)$`).MatchString(path)
		if found := regexp.MustCompile(`^(?:` + expanded + `)$`).MatchString(path); found != want {
			t.Errorf("%s became %s, for which a match of %q is %t", expression, expanded, path, found)
		}
	})
}
