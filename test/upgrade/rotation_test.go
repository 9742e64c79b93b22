//go:build e2e

package upgrade

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/federator/federator/test/support/fleet"
)

// rotation takes a federation over that the old build founded, while one region still runs that.
func (b builds) rotation(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.old)
	f.Grow(1, "west", "east")
	west, east := f.Replicas("west")[0], f.Replicas("east")[0]
	oldToken := west.Token()
	replace(f, west, b.current)
	prints(f, west, `(?s)spare root.*no longer downgrade to 0\.1`, "ca", "status")
	succeedsWithin(f, west, "ca", "rotate", "root", "--yes")
	succeedsWithin(f, west, "ca", "rotate", "intermediate", "--yes")
	prints(f, west, `found: +root: replica east-0 in east runs a release that cannot rotate`, "check")
	replace(f, east, b.old) // so that it makes new connections
	exchange(f, west, east, "waiting")
	prints(f, west, `(?m)^root +\w+ +active +36\d\dd`, "ca", "status")

	replace(f, east, b.current)
	prints(f, east, `IN\nroot +\w+ +active +36[45]d.*\n.*CA of east +\w+ +active +(59|60)d.*\n.*\n.*CA of west +\w+ +active +(59|60)d.*\nspare root +\w+ +ready`, "ca", "status")
	exchange(f, west, east, "rotated")
	joiner := f.Place("south", "south-0")
	f.Until(patience, "a join by the old build's token", func() error {
		return f.Exec(exec.Command(b.current, append([]string{"join", oldToken}, joiner.Placing()...)...), "").Failure()
	})
}

// mixedRotation rotates every CA while the authority region runs the current build and another
// region runs an old build that can rotate. Then the two swap builds and rotate again.
func (b builds) mixedRotation(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.old)
	f.Grow(1, "west", "east")
	west, east := f.Replicas("west")[0], f.Replicas("east")[0]
	for round, binaries := range [][2]string{{b.current, b.old}, {b.old, b.current}} {
		replace(f, west, binaries[0])
		replace(f, east, binaries[1])
		before := settledKeys(f, east, nil)
		succeedsWithin(f, west, "ca", "rotate", "root", "--yes")
		succeedsWithin(f, west, "ca", "rotate", "intermediate", "--yes")
		settledKeys(f, east, before)
		exchange(f, west, east, fmt.Sprint("round", round))
	}
}

var caRow = regexp.MustCompile(`(?m)^(?:root|.*CA of \w+) +(\w+) +(\w+) `)

// settledKeys waits until the root and both regions have exactly one key each, which is active and
// not among the replaced ones, and returns those keys.
func settledKeys(f *fleet.Fleet, r *fleet.Replica, replaced []string) (keys []string) {
	f.Helper()
	f.Until(patience, "the rotations to end", func() error {
		status := r.CLI("ca", "status")
		rows := caRow.FindAllStringSubmatch(status.Out, -1)
		keys = nil
		for _, row := range rows {
			if row[2] == "active" && !slices.Contains(replaced, row[1]) {
				keys = append(keys, row[1])
			}
		}
		if len(rows) != 3 || len(keys) != 3 {
			return errors.New(status.Out + status.Err)
		}
		return nil
	})
	return keys
}

// prints waits until the output of a command matches a pattern.
func prints(f *fleet.Fleet, r *fleet.Replica, pattern string, args ...string) {
	f.Helper()
	f.Until(patience, fmt.Sprintf("%v to say %s", args, pattern), func() error {
		if result := r.CLI(args...); !regexp.MustCompile(pattern).MatchString(result.Out) {
			return errors.New(result.Out + result.Err)
		}
		return nil
	})
}

// exchange has two regions write a policy each, and waits until the other one has it.
func exchange(f *fleet.Fleet, west, east *fleet.Replica, name string) {
	f.Helper()
	for from, to := range map[*fleet.Replica]*fleet.Replica{east: west, west: east} {
		f.Until(patience, from.String()+" to write", func() error { return putPolicy(from, name+"/"+from.Name) })
		f.Until(patience, to.String()+" to hear it", func() error { return errors.Join(hasPolicies(to, name+"/"+from.Name), content(to)) })
	}
}
