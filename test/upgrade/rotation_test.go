//go:build e2e

package upgrade

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/federator/federator/test/support/fleet"
)

// mixedRotation rotates every CA while the authority region runs the current build and another
// region runs the latest release. Then the two swap builds and rotate again.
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

// exchange has two regions write a policy each, and waits until the other one has it.
func exchange(f *fleet.Fleet, west, east *fleet.Replica, name string) {
	f.Helper()
	for from, to := range map[*fleet.Replica]*fleet.Replica{east: west, west: east} {
		f.Until(patience, from.String()+" to write", func() error { return putPolicy(from, name+"/"+from.Name) })
		f.Until(patience, to.String()+" to hear it", func() error { return errors.Join(hasPolicies(to, name+"/"+from.Name), content(to)) })
	}
}
