package automaton

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// The reference tries every short text.
func TestTheSearchAgreesWithTryingAllTexts(t *testing.T) {
	const alphabet = "ab/"
	texts := []string{""}
	for i := 0; len(texts[i]) < 4; i++ {
		for _, c := range alphabet {
			texts = append(texts, texts[i]+string(c))
		}
	}
	terms := rapid.SampledFrom(strings.Fields(`a b / . .* [^/]+ a? (a|b/)* (/|$) ^ \b \B [Aa] (ab){1,2} |`))
	patterns := rapid.Map(rapid.SliceOfN(terms, 1, 4), func(parts []string) string { return strings.Join(parts, "") })
	rapid.Check(t, func(t *rapid.T) {
		three := rapid.SliceOfN(patterns, 3, 3).Draw(t, "patterns")
		var compiled []*regexp.Regexp
		for _, pattern := range three {
			compiled = append(compiled, regexp.MustCompile("^(?:"+pattern+")$"))
		}
		fits := func(text string) bool {
			return compiled[0].MatchString(text) && compiled[1].MatchString(text) && !compiled[2].MatchString(text)
		}
		s := &Searcher{Budget: 30_000_000}
		example, exists := s.Find(alphabet, three[:2], three[2:])
		if exists && !fits(example) || !exists && slices.ContainsFunc(texts, fits) {
			t.Fatalf("found %q, %v", example, exists)
		}
	})
}
