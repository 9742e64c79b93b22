package diagnose

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/internal/signals/health"
)

var update = flag.Bool("update", false, "write testdata/commands.txt")

// A test in cmd/federator parses every line of the golden file.
func TestHarmlessCommandPrecedesEveryDestructiveOne(t *testing.T) {
	var lines []string
	for _, c := range problemCases {
		v := healthyView()
		c.setup(v)
		for _, p := range v.check().GetProblems() {
			for i, command := range health.CommandsIn(p.GetAction()) {
				if i == 0 && command.Destructive {
					t.Errorf("%s advises %q before any harmless command: %s", p.GetCode(), command.Line, p.GetAction())
				}
				label := "harmless "
				if command.Destructive {
					label = "destructive "
				}
				lines = append(lines, label+command.Line+"\n")
			}
		}
	}
	slices.Sort(lines)
	found := strings.Join(slices.Compact(lines), "")
	if *update {
		if err := os.WriteFile("testdata/commands.txt", []byte(found), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile("testdata/commands.txt"); err != nil || string(want) != found {
		t.Errorf("the commands have changed (%v); run the test with -update, and review which are destructive. Found:\n%s", err, found)
	}
}
