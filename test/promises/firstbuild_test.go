package promises

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// sourceBytes is how much Go source of other modules the first build compiles, which is
// most of the minutes that README.md says it takes.
const sourceBytes = 53_900_000

func TestTheFirstBuildTakesNoLonger(t *testing.T) {
	var sum int64
	for _, path := range list(t, `{{with .Module}}{{if not .Main}}{{range $.GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}{{end}}`, "-deps", "./cmd/federator") {
		if path == "" {
			continue
		}
		f, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		sum += f.Size()
	}
	if most := int64(sourceBytes) * 103 / 100; sum > most {
		t.Errorf(`expected the first build to compile at most %d bytes of other modules, found %d
	do: look at the difference of go.mod, and do without what is new or import less of it.
	    If it is worth the wait of every new user, run go run ./test/performance/firstbuild,
	    and set sourceBytes to %[2]d`, most, sum)
	}
}

// list runs go list for linux/amd64 at the root of the repository, and returns its lines.
func list(t *testing.T, format string, args ...string) []string {
	t.Helper()
	cmd := exec.Command("go", append([]string{"list", "-f", format}, args...)...)
	cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0", "GOFLAGS=")
	cmd.Dir = "../.."
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}
