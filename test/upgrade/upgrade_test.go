//go:build e2e

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/suite"
)

// TestUpgrades mixes this tree with the latest release.
func TestUpgrades(t *testing.T) {
	b := builds{old: buildRelease(t, released), current: fleet.Program(t)}
	t.Run("regions roll forward and back under load", b.rollForwardAndBack)
	t.Run("ingress objects and registered machines outlast the upgrade", b.keepsObjectsAndMachines)
	t.Run("rotations complete together with a region of the latest release", b.mixedRotation)
}

// TestNextRelease mixes the latest release with a stand-in for a release that stores more.
func TestNextRelease(t *testing.T) {
	suite.Full.Require(t)
	dir := t.TempDir()
	b := builds{old: buildRelease(t, released), next: filepath.Join(dir, "next")}
	buildNext(t, dir, b.next)
	t.Run("a newer command waits for the last replica and then prevents a downgrade", b.newerCommand)
	t.Run("the latest release carries objects of a kind that it does not know", b.newerKinds)
}

// rollForwardAndBack takes a region of three from the old build to the current one and back, and then upgrades a region of one and
// the first region. So builds are mixed within a region, and between them in both directions.
func (b builds) rollForwardAndBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t, b.old)
	now := raftprotocol.Newest
	west, east := w.fleet.Replicas("west"), w.fleet.Replicas("east")[0]

	w.rollRegion(b.current)
	w.agree("the new west and the old east")
	w.runsAt(west, now)
	if found := protocolInUse(t, west[0]); found < 1 || found > releasedProtocol {
		t.Errorf("expected a protocol in use that allows the downgrade, at most %d, found %d", releasedProtocol, found)
	}

	// What the new build wrote last is its snapshots, which the old one reads then.
	w.snapshots()
	w.roll(west[0], b.current)
	w.rollRegion(b.old)
	w.runsAt(west, releasedProtocol)
	w.roll(east, b.current)
	w.agree("the old west and the new east")
	if status, err := east.Status(); err != nil || int(status.GetSelf().GetMaxProtocol()) != now {
		t.Errorf("expected status to name protocol %d for the replica itself, found %v and error %v", now, status.GetSelf(), err)
	}

	w.rollRegion(b.current)
	w.agree("both new")
	w.fleet.Until(patience, "both regions to sign their objects", func() error {
		return call(east, func(ctx context.Context, c pb.OperatorClient) error {
			list, err := c.ListRegionTrust(ctx, &pb.ListRegionTrustRequest{})
			if err == nil && slices.ContainsFunc(list.GetRegions(), func(r *pb.RegionTrustInfo) bool { return !r.GetSigns() }) {
				err = fmt.Errorf("found %v", list)
			}
			return err
		})
	})
	if problems, err := west[0].Problems(); err != nil || problems["write-lost"] != nil {
		t.Errorf("expected no lost write, found %v and error %v", problems["write-lost"], err)
	}
	w.finish()
}

// newerCommand has a region use a command that the old build does not know.
func (b builds) newerCommand(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.old)
	endpoints := f.Endpoints(1)
	f.Serve("west", fleet.ServicesFile(checkout, endpoints...))
	f.Grow(3, "west")
	last := f.Voters("west")
	first := slices.DeleteFunc(f.Replicas("west"), func(r *fleet.Replica) bool { return r == last })

	refused := func(words ...string) {
		t.Helper()
		for _, r := range first {
			f.Until(patience, r.String()+" to refuse what not all understand", func() error {
				return says(r.CLI("token", "create"), words...)
			})
		}
	}
	for _, r := range first {
		replace(f, r, b.next)
	}
	// The leader is an old replica, which does not know the command.
	b.leads(t, f, first, last)
	refused(fmt.Sprintf("needs protocol %d", nextProtocol), "upgrade")
	// The leader is a new one, and the old one is registered, though it is down.
	last.Stop()
	refused(fmt.Sprintf("needs protocol %d", nextProtocol), "oldest replica", "upgrade it first")

	last.StartWith(b.next)
	last.Ready()
	f.Until(patience, "the command to be accepted once all understand it", func() error {
		return first[0].CLI("token", "create").Failure()
	})
	if found := protocolInUse(t, f.Voters("west")); found != nextProtocol {
		t.Errorf("expected protocol %d to be in use, found %d", nextProtocol, found)
	}
	f.Until(patience, last.String()+" to write a snapshot by itself", func() error {
		s, err := last.Status()
		if err == nil && s.GetRaft().GetSnapshotIndex() == 0 {
			err = errors.New("it has none")
		}
		return err
	})
	b.barred(t, f, first, last, endpoints)
}

// leads has the last replica lead again if another one was elected while one was
// down, as happens on a busy machine.
func (b builds) leads(t *testing.T, f *fleet.Fleet, first []*fleet.Replica, last *fleet.Replica) {
	t.Helper()
	for try := range 5 {
		leader := f.Voters("west")
		if leader == last {
			return
		}
		other := slices.DeleteFunc(slices.Clone(first), func(r *fleet.Replica) bool { return r == leader })[0]
		// Behind the others, this one can neither be handed the lead nor win it.
		other.Stop()
		f.Until(patience, leader.String()+" to take a write", func() error { return putPolicy(leader, fmt.Sprintf("shop/ahead-%d", try)) })
		leader.Stop()
		for _, r := range []*fleet.Replica{other, leader} {
			r.StartWith(b.next)
			r.Ready()
			f.Until(patience, r.String()+" to take part again", func() error { return takesPart(r, f.Replicas("west")) })
		}
	}
	t.Fatalf("expected %s to lead, found %s", last, f.Voters("west"))
}

// barred takes a replica back to the old build after a newer command. It must not start, because a rolling downgrade would
// otherwise go on to the next replica. It says what to do, and the others go on.
func (b builds) barred(t *testing.T, f *fleet.Fleet, others []*fleet.Replica, back *fleet.Replica, endpoints []*fleet.Endpoint) {
	stop := f.Watch(fleet.ServiceName(checkout), others...)
	back.Stop()
	back.StartWith(b.old)
	f.Until(patience, back.String()+" to exit and to say what to do", func() error {
		if back.Running() {
			return errors.New("it runs")
		}
		return contains(back.Log(3), "halted", "upgrade this replica")
	})
	for _, r := range others {
		succeedsWithin(f, r, "token", "create")
		f.Until(patience, r.String()+" to take a write", func() error { return putPolicy(r, "shop/"+r.Name) })
	}
	f.AnswersAll(patience, others, checkout, "west", endpoints...)

	b.excluded(t, f, others[0])

	back.Stop()
	back.StartWith(b.next) // which is what it said
	back.Ready()
	f.Until(patience, back.String()+" to go on where it halted", func() error { return takesPart(back, others) })
	t.Logf("%d lookups meanwhile", stop())
}

// excluded has a replica of the old build try to join after a newer command: it may
// not. While there is no leader it is refused for other reasons.
func (b builds) excluded(t *testing.T, f *fleet.Fleet, issuer *fleet.Replica) {
	t.Helper()
	stranger := f.Place("west", "west-9")
	f.Until(patience, stranger.String()+" to be refused for its protocol", func() error {
		token := issuer.CLI("token", "create")
		if err := token.Failure(); err != nil {
			return err
		}
		joined := stranger.Join(strings.TrimSpace(token.Out))
		if joined.Code == 0 {
			t.Fatalf("expected %s, which does not understand protocol %d, not to join, and it did", stranger, nextProtocol)
		}
		if joined.Code != 1 {
			return fmt.Errorf("expected exit code 1, found %d: %s", joined.Code, joined.Err)
		}
		return says(joined, fmt.Sprintf("has %d in force", nextProtocol))
	})
}

// newerKinds has a region of the next build write an object of a kind that a region of
// the old build has never heard of.
func (b builds) newerKinds(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.old)
	endpoints := f.Endpoints(1)
	f.Serve("west", fleet.ServicesFile(checkout, endpoints...))
	f.Grow(1, "north", "west")
	north, west := f.Replicas("north")[0], f.Replicas("west")[0]
	replace(f, north, b.next)
	f.Until(patience, "north to write an object of a new kind", func() error { return putPolicy(north, newKind+"/x") })
	carried := func(when string) {
		t.Helper()
		f.Until(patience, "west to hold the object in its own state "+when+" its restart", func() error { return west.HasStored(string(newKind), "x") })
	}
	carried("before")
	west.Stop() // its log and its cache hold it, too
	west.Start()
	west.Ready()
	carried("after")

	for from, to := range map[*fleet.Replica]*fleet.Replica{north: west, west: north} {
		name := "shop/" + from.Name
		f.Until(patience, from.String()+" to write", func() error { return putPolicy(from, name) })
		f.Until(patience, to.String()+" to have "+name, func() error { return hasPolicies(to, name) })
		f.Until(patience, to.String()+" to follow "+from.Region, func() error { return follows(to, from.Region) })
		f.Until(patience, to.String()+" to be content", func() error { return content(to) })
	}
	f.AnswersAll(patience, f.Replicas(""), checkout, "west", endpoints...)
}

// replace puts another build in the place of a replica's.
func replace(f *fleet.Fleet, r *fleet.Replica, binary string) {
	f.Helper()
	r.Stop()
	r.StartWith(binary)
	r.Ready()
	f.Until(patience, r.String()+" to take part again", func() error { return takesPart(r, f.Replicas(r.Region)) })
}

// takesPart checks that a replica votes and has applied what its region had
// committed.
func takesPart(r *fleet.Replica, region []*fleet.Replica) error {
	s, err := r.Status()
	if err != nil {
		return err
	}
	raft := s.GetRaft()
	if (raft.GetState() != "follower" && raft.GetState() != "leader") || !slices.Contains(raft.GetVoters(), r.Name) {
		return fmt.Errorf("%s is a %s, the voters are %v", r, raft.GetState(), raft.GetVoters())
	}
	for _, other := range region {
		if other == r || !other.Running() {
			continue
		}
		s, err := other.Status()
		if err != nil {
			return err
		}
		// Under load the others are ahead by what was committed between the two
		// questions: ask as long as it takes to see it level once.
		if theirs := s.GetRaft().GetAppliedIndex(); raft.GetAppliedIndex()+levelWithin < theirs {
			return fmt.Errorf("%s has applied %d, %s %d", r, raft.GetAppliedIndex(), other, theirs)
		}
	}
	return nil
}

// levelWithin is how many commands a replica may seem behind another that was
// asked a moment later.
const levelWithin = 50

func call(r *fleet.Replica, ask func(context.Context, pb.OperatorClient) error) error {
	return naming(r, r.Call(ask))
}

// naming adds the replica to an error.
func naming(r *fleet.Replica, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", r, err)
	}
	return nil
}

func putPolicy(r *fleet.Replica, name string) error {
	return naming(r, r.Apply(requests.Policy(name, `{"regionOrder":["west"]}`)))
}

// succeedsWithin runs a command until it succeeds.
func succeedsWithin(f *fleet.Fleet, r *fleet.Replica, args ...string) {
	f.Helper()
	f.Until(patience, fmt.Sprintf("%s to run %v", r, args), func() error { return r.CLI(args...).Failure() })
}
