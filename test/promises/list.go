package promises

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

var release = flag.Bool("release", false, "add what is new to the lists of what was released")

// A List is a file of released lines: a name, a colon, and what it is.
type List struct {
	Path string
	// Remedy says how something new is had without breaking what is listed.
	Remedy string
}

// Keep fails the test for every released line that is not among the present ones. If the test has not failed, and
// the flag -release is set, it adds the present lines to the file.
func (l List) Keep(t *testing.T, present []string) {
	t.Helper()
	text, err := os.ReadFile(l.Path)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	for _, b := range l.broken(released, present) {
		t.Error(b)
	}
	if !*release || t.Failed() {
		return
	}
	all := slices.Concat(released, present)
	slices.Sort(all)
	if err := os.WriteFile(l.Path, []byte(strings.Join(slices.Compact(all), "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

// broken says of each released line that is no longer true what was expected, what was
// found, and what to do.
func (l List) broken(released, present []string) (broken []string) {
	have := map[string]bool{}
	now := map[string]string{} // by name
	for _, line := range present {
		name, _, _ := strings.Cut(line, ": ")
		have[line] = true
		now[name] = line
	}
	for _, line := range released {
		if have[line] {
			continue
		}
		name, _, _ := strings.Cut(line, ": ")
		found := now[name]
		if found == "" {
			found = "nothing of that name"
		}
		broken = append(broken, "this was released, and users rely on it.\n\texpected: "+line+"\n\tfound:    "+found+"\n\tdo:       "+l.Remedy)
	}
	return broken
}
