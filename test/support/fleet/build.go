package fleet

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/federator/federator/test/support/signals"
)

// BinaryVariable names the environment variable that holds the path of a
// federator to test instead of one built from the sources.
const BinaryVariable = "FEDERATOR_BINARY"

const mainPackage = "github.com/federator/federator/cmd/federator"

// program is the federator that the tests of this process share.
var program struct {
	sync.Mutex
	inMain bool
	// dir is the temporary directory of the build, which Main removes.
	dir  string
	path string
	err  error
}

// Main is the TestMain of a package whose tests call [Program]. It runs the tests and removes what Program has built. It
// returns the code of m.Run, with which the test binary also exits when TestMain returns. The processes that the
// tests start do not inherit ignored or blocked signals.
func Main(m *testing.M) int {
	if err := signals.Reset(); err != nil {
		log.Fatal(err)
	}
	program.inMain = true
	defer func() { _ = os.RemoveAll(program.dir) }()
	return m.Run()
}

// Program returns the path of the federator to test. The first call builds it from the sources, unless [BinaryVariable]
// names one. Every user may run the program that it builds. The package's TestMain must call [Main].
func Program(tb testing.TB) string {
	tb.Helper()
	program.Lock()
	defer program.Unlock()
	if !program.inMain {
		tb.Fatal("fleet.Program requires a TestMain that calls fleet.Main or world.Main")
	}
	if program.path == "" && program.err == nil {
		program.path, program.err = buildShared()
	}
	if program.err != nil {
		tb.Fatal(program.err)
	}
	return program.path
}

func buildShared() (path string, err error) {
	if program.dir, err = os.MkdirTemp("", "federator-program-"); err != nil {
		return "", err
	}
	if err := os.Chmod(program.dir, 0o755); err != nil {
		return "", err
	}
	return Binary(".", program.dir)
}

// Binary returns the path of the federator to test: a prebuilt one, or one that
// it builds from the sources of the module at root into dir.
func Binary(root, dir string) (string, error) {
	if prebuilt := os.Getenv(BinaryVariable); prebuilt != "" {
		return filepath.Abs(prebuilt)
	}
	binary := filepath.Join(dir, "federator")
	return binary, Build(context.Background(), root, binary)
}

// Build builds the federator of the module that contains root, with flags of go build. go run keeps what it has
// linked, which go build does not, and a dozen suites want the same program.
func Build(ctx context.Context, root, binary string, flags ...string) error {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"run", "-exec", "cp"}, flags, []string{mainPackage, binary})...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build federator: %w\n%s", err, out)
	}
	return nil
}

// lookAtSources has the go command run a test again after federator has changed. It goes by the
// files that a test has looked at while it ran, which leaves out TestMain and the compiler.
var lookAtSources = sync.OnceFunc(func() {
	const own = `{{if and .Module .Module.Main}}{{println .Module.GoMod}}{{println .Dir}}{{range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`
	// Without a go command there is none to remember a result.
	paths, _ := exec.Command("go", "list", "-deps", "-f", own, mainPackage).Output()
	for path := range strings.Lines(string(paths)) {
		if f, err := os.Open(strings.TrimSpace(path)); err == nil {
			_ = f.Close()
		}
	}
})

// Use makes the fleet start another federator from now on. What runs already is not affected.
func (f *Fleet) Use(binary string) { f.binary = binary }
