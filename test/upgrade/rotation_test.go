package upgrade

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"testing"

	"github.com/federator/federator/test/e2e/fleet"
)

// rotation takes a federation over that the old build founded, while one region still runs that.
func (b builds) rotation(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.old)
	f.Grow(1, "west", "east")
	west, east := f.Replicas("west")[0], f.Replicas("east")[0]
	prints := func(r *fleet.Replica, pattern string, args ...string) {
		t.Helper()
		f.Until(patience, fmt.Sprintf("%v to say %s", args, pattern), func() error {
			if said := r.CLI(args...); !regexp.MustCompile(pattern).MatchString(said.Out) {
				return errors.New(said.Out + said.Err)
			}
			return nil
		})
	}
	exchange := func(name string) {
		t.Helper()
		for from, to := range map[*fleet.Replica]*fleet.Replica{east: west, west: east} {
			f.Until(patience, from.String()+" to write", func() error { return putPolicy(from, name+"/"+from.Name) })
			f.Until(patience, to.String()+" to hear it", func() error { return errors.Join(hasPolicies(to, name+"/"+from.Name), content(to)) })
		}
	}
	oldToken := west.Token()
	replace(f, west, b.current)
	prints(west, `(?s)spare root.*closes the way back`, "ca", "status")
	succeedsWithin(f, west, "ca", "rotate", "root", "--yes")
	succeedsWithin(f, west, "ca", "rotate", "intermediate", "--yes")
	prints(west, `found: +root: replica east-0 in east runs a build that cannot rotate`, "check")
	replace(f, east, b.old) // so that it makes new connections
	exchange("waiting")
	prints(west, `(?m)^root +\w+ +active +36\d\dd`, "ca", "status")

	replace(f, east, b.current)
	prints(east, `IN\nroot +\w+ +active +36[45]d.*\n.*CA of east +\w+ +active +(59|60)d.*\n.*\n.*CA of west +\w+ +active +(59|60)d.*\nspare root +\w+ +ready`, "ca", "status")
	exchange("rotated")
	joiner := f.Place("south", "south-0")
	f.Until(patience, "a join by the old build's token", func() error {
		return succeeds(f.Exec(exec.Command(b.current, append([]string{"join", oldToken}, joiner.Placing()...)...), ""))
	})
}
