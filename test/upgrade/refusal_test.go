//go:build e2e

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// refusal is the part of the message that names the way.
const refusal = "upgrade it to 0.8.0 first"

// refusalBuilds are the paths of three consecutive releases.
type refusalBuilds struct{ tooOld, released, current string }

func TestOlderReleasesAreRefused(t *testing.T) {
	suite.Full.Require(t)
	b := refusalBuilds{tooOld: buildRelease(t, tooOld), released: buildRelease(t, released), current: fleet.Program(t)}
	t.Run("an old region is refused until its upgrade, and nothing is lost", b.oldRegion)
	t.Run("an old replica of the same region is refused until its upgrade", b.oldSibling)
	t.Run("the data directories and a backup of the old release run", b.oldData)
}

func (b refusalBuilds) oldRegion(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.tooOld)
	f.Grow(1, "west", "east")
	west, east := f.Replicas("west")[0], f.Replicas("east")[0]
	exchange(f, west, east, "before")
	exchange(f, west, east, "deleted")

	f.Use(b.current)
	steps := f.Run("check", "--upgrade", "--socket", west.Sock).Fails(t, 3)
	must.OK(t, contains(steps.Out, "replica east/east-0", refusal))
	f.Use(b.tooOld)

	// The old region is down while the new one writes, and then writes while it is refused.
	east.Stop()
	replace(f, west, b.current)
	reportsTooOld(f, west, east)
	succeedsWithin(f, west, "delete", "policy", "deleted/"+east.Name)
	f.Until(patience, "west to write", func() error { return putPolicy(west, "during/west") })
	east.Start()
	f.Until(patience, "east to show the refusal", func() error {
		s, err := east.RegionStatus("west")
		return errors.Join(err, contains(s.GetStreamError(), "replica east/east-0 is too old", refusal))
	})
	must.OK(t, contains(west.Log(0), "refusing the calls of an old replica", refusal))
	f.Until(patience, "east to write", func() error { return putPolicy(east, "during/east") })
	if hasPolicies(east, "during/west") == nil {
		t.Error("the refused region has received a new object")
	}

	oldJoiner, newJoiner := f.Place("north", "north-0"), f.Place("east", "east-1")
	token := west.Token()
	oldJoiner.Join(token).Fails(t, 1, "the joining replica north-0 is too old", refusal)
	west.Near(slices.Concat([]string{"join", east.Token()}, newJoiner.Placing())...).Fails(t, 1, "is too old", refusal)

	replace(f, east, b.released)
	for _, r := range []*fleet.Replica{west, east} {
		f.Until(patience, r.String()+" to have every write and the deletion", func() error {
			if hasPolicies(r, "deleted/"+east.Name) == nil {
				return errors.New("the deleted policy exists")
			}
			return errors.Join(hasPolicies(r, "before/west-0", "before/east-0", "deleted/west-0", "during/west", "during/east"), content(r))
		})
	}
	f.Use(b.released)
	must.OK(t, oldJoiner.JoinBy(token)) // the refusal has not used the token up
}

func (b refusalBuilds) oldSibling(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.tooOld)
	endpoints := f.Endpoints(1)
	f.Serve("west", fleet.ServicesFile(checkout, endpoints...))
	f.Grow(3, "west")
	old := f.Voters("west")
	upgraded := slices.DeleteFunc(f.Replicas("west"), func(r *fleet.Replica) bool { return r == old })
	for _, r := range upgraded {
		replace(f, r, b.current)
	}
	replace(f, old, b.tooOld) // an upgraded replica leads from now on
	reportsTooOld(f, upgraded[0], old)
	f.Until(patience, "the old replica to show the refusal", func() error { return contains(old.CLI("check").Out, refusal) })
	f.Until(patience, "the region to write", func() error { return putPolicy(upgraded[0], "during/west") })
	f.AnswersAll(patience, f.Replicas(""), checkout, "west", endpoints...)

	replace(f, old, b.released)
	for _, r := range f.Replicas("") {
		f.Until(patience, r.String()+" to be content", func() error { return errors.Join(hasPolicies(r, "during/west"), content(r)) })
	}
}

// oldData stops everything and starts the current build, so that every replica has all others on record as too old.
func (b refusalBuilds) oldData(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.tooOld)
	endpoints := f.Endpoints(1)
	f.Serve("west", fleet.ServicesFile(checkout, endpoints...))
	f.Grow(1, "west", "east")
	west, east := f.Replicas("west")[0], f.Replicas("east")[0]
	for n := range 2 {
		f.Join(west, "west", fmt.Sprint("west-", n+1))
	}
	f.Voters("west")
	exchange(f, west, east, "before")
	backup := filepath.Join(f.Dir, "east.backup")
	succeedsWithin(f, east, "backup", backup)
	for _, r := range f.Replicas("") {
		r.Stop()
	}
	f.Use(b.current)
	runs := func(when string) {
		for _, r := range f.Replicas("") {
			r.Ready()
			f.Until(patience, r.String()+" to have its data", func() error { return hasPolicies(r, "before/west-0", "before/east-0") })
		}
		exchange(f, west, east, when)
		f.AnswersAll(patience, f.Replicas(""), checkout, "west", endpoints...)
	}
	for _, r := range f.Replicas("") {
		r.Start()
	}
	runs("upgraded")

	east.Stop()
	must.OK(t, os.RemoveAll(filepath.Join(east.Dir, "raft")))
	f.Run("restore", backup, "--data-dir", east.Dir).OK(t)
	east.Start()
	runs("restored")
}

// reportsTooOld waits until check on a replica names an old one.
func reportsTooOld(f *fleet.Fleet, r, old *fleet.Replica) {
	f.Helper()
	f.Until(patience, r.String()+" to report "+old.String(), func() error {
		problems, err := r.Problems()
		return errors.Join(err, contains(problems["replica-too-old"].GetFound(), "replica "+old.String()+" is too old", refusal))
	})
}
