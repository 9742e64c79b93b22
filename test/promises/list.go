package promises

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var release = flag.Bool("release", false, "add what is new to the lists of what was released")

// A List is a file of released lines: a name, a colon, and what it is.
type List struct {
	Path string
	// Added, if set, is a file of the names that the next release may add. Other new names are refused.
	Added string
	// Remedy says how something new is had without breaking what is listed.
	Remedy string
	// Renamed are types of Go that have become aliases, with what they stand for.
	Renamed map[string]string
}

// Keep fails the test for every released line that is not among the present ones, and for
// every new name that [List.Added] does not allow. If the test has not failed, and
// the flag -release is set, it adds the present lines to the file and empties [List.Added].
func (l List) Keep(t *testing.T, present []string) {
	t.Helper()
	released := readLines(t, l.Path)
	for _, b := range l.broken(released, present) {
		t.Error(b)
	}
	if l.Added != "" {
		l.admit(t, released, present)
	}
	if !*release || t.Failed() {
		return
	}
	all := slices.Concat(released, present)
	slices.Sort(all)
	if err := os.WriteFile(l.Path, []byte(strings.Join(slices.Compact(all), "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if l.Added == "" {
		return
	}
	if err := os.Truncate(l.Added, 0); err != nil {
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
		have[l.today(line)], now[name] = true, line
	}
	for _, line := range released {
		if have[l.today(line)] {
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

var typeName = regexp.MustCompile(`\w+\.[A-Z]\w*`)

// today writes a line with the names that its types have now.
func (l List) today(line string) string {
	return typeName.ReplaceAllStringFunc(line, func(name string) string {
		if to, ok := l.Renamed[name]; ok {
			return to
		}
		return name
	})
}
