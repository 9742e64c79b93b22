package diagnose

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/signals/health"
)

var update = flag.Bool("update", false, "write testdata/commands.txt")

// The first command in the advice of any problem must be harmless. The golden file lists all advised commands, so that a
// reviewer sees how each is classified, and a test in cmd/federator can verify that each parses.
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
