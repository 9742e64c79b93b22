package world

import (
	"log"
	"os"
	"slices"
	"testing"

	"github.com/federator/federator/test/internal/reap"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/signals"
)

// Role is a program that the test binary can be instead of running its tests. See [Self].
type Role struct {
	Name string
	// Run gets the program's arguments. The program ends when it returns.
	Run func(args []string) error
}

// roleArgument is the first argument of a test binary that plays a role.
const roleArgument = "world-role"

// Main is the TestMain of a package that starts worlds. It does what [fleet.Main] does, and returns the same code. It also
// removes all temporary files, even if the test binary is killed.
func Main(m *testing.M, roles ...Role) int {
	if len(os.Args) > 2 && os.Args[1] == roleArgument {
		play(append(roles, webServerRole, socketsRole), os.Args[2], os.Args[3:])
	}
	if reap.Child() {
		return 0
	}
	if err := signals.Reset(); err != nil { // before the first child
		log.Fatal(err)
	}
	dir, end, err := reap.Files()
	if err != nil {
		log.Fatal(err)
	}
	defer end.Close()
	if err := os.Chmod(dir, 0o755); err != nil { // some programs run as other users
		log.Fatal(err)
	}
	return fleet.Main(m)
}

func play(roles []Role, name string, args []string) {
	i := slices.IndexFunc(roles, func(r Role) bool { return r.Name == name })
	if i < 0 {
		log.Fatalf("the role %q is unknown: pass it to world.Main", name)
	}
	if err := roles[i].Run(args); err != nil {
		log.Fatal(err)
	}
	os.Exit(0)
}

// Self returns the command line that runs the test binary in a role, which [Main] must know.
func Self(role Role, args ...string) []string {
	self, err := os.Executable()
	if err != nil {
		panic(err)
	}
	return append([]string{self, roleArgument, role.Name}, args...)
}
