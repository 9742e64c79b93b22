//go:build e2e

package e2e

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
)

func TestTheAuthorityRegionIsRestoredFromABackupOnANewMachine(t *testing.T) {
	f := newFleet(t)
	west := f.Init("west")
	east := f.Join(west, "east", "east-0")
	again := restored(f, west, east)
	f.Join(again, "south", "south-0") // it still founds regions
	f.Join(east, "north", "north-0")
}

// The backup of west is older than east, and west returns at a new address. So neither region knows where the other is.
func TestARestoredRegionLocatesOneThatItsBackupLacks(t *testing.T) {
	f := newFleet(t)
	west := f.Init("west")
	backup := filepath.Join(f.Dir, "backup")
	west.CLI("backup", backup).OK(f)
	east := f.Join(west, "east", "east-0")
	endpoints := f.Endpoints(1)
	f.Pipe(fleet.ServicesFile("shop/web", endpoints...), "apply", "-f", "-", "--socket", east.Sock).OK(f)
	f.AnswersAll(15*time.Second, f.Replicas(""), "shop/web", "east", endpoints...)
	west.Kill()

	again := f.Place("west", "west-new")
	f.Run(append([]string{"restore", backup, "--key-file", filepath.Join(f.Dir, "recovery.key")}, again.Placing()...)...).OK(f)
	again.Start()
	again.Ready()
	await.Until(f, 20*time.Second, "check in east to print the command", func() error {
		if out := east.CLI("check").Out; !strings.Contains(strings.Join(strings.Fields(out), " "), "federator region locate "+east.Peer) {
			return errors.New(out)
		}
		return nil
	})
	again.CLI("region", "locate", "east-0").Fails(f, 2, "expected HOST:PORT")
	again.CLI("region", "locate", west.Peer).Fails(f, 1, "no replica of this federation answers")
	again.CLI("region", "locate", again.Peer).Fails(f, 2, "of this region")
	stranger := quickFleet(t).Init("north")
	again.CLI("region", "locate", stranger.Peer).Fails(f, 1, "no replica of this federation answers")
	again.CLI("region", "locate", east.Peer).OK(f)
	f.AnswersAll(30*time.Second, []*fleet.Replica{again}, "shop/web", "east", endpoints...)
	await.Until(f, 20*time.Second, "east to follow the new epoch", func() error { return newer(east, "west", 1) })
}

// restored backs the region of lost up, loses all of it, and restores it on a
// new machine that has the address of lost. Another region watches.
func restored(f *fleet.Fleet, lost, watcher *fleet.Replica) *fleet.Replica {
	f.Helper()
	durable := f.Endpoints(1)
	f.Pipe(fleet.ServicesFile("shop/durable", durable...), "apply", "-f", "-", "--socket", lost.Sock).OK(f)
	f.AnswersAll(15*time.Second, f.Replicas(""), "shop/durable", lost.Region, durable...)
	apply(f, watcher, "shop/durable", watcher.Region).OK(f)
	key, err := identity.NewSealKey()
	if err != nil {
		f.Fatal(err)
	}
	keyFile := filepath.Join(f.Dir, "recovery.key")
	if shown, ofKey := lost.CLI("ca", "recipient"), f.Run("ca", "recipient", "--key-file", keyFile); shown.Out != ofKey.Out || shown.Out == "" {
		f.Errorf("expected the recipient %q, found %q: %s", ofKey.Out, shown.Out, shown.Err)
	}
	backup, shared := filepath.Join(f.Dir, "backup"), filepath.Join(f.Dir, "shared")
	lost.CLI("backup", backup).OK(f)
	lost.CLI("backup", shared, "--recipient", key.Recipient()).OK(f)
	verify := func(file, keyFile string) fleet.Result {
		return f.Run("backup", file, "--verify", "--key-file", keyFile)
	}
	extraKey := f.Write("backup.key", key.Secret()+"\n")
	verify(shared, extraKey).OK(f)
	verify(shared, keyFile).OK(f)
	verify(backup, extraKey).Fails(f, 1, "pass --key-file with the recovery key")
	refuseDamaged(f, backup, func(file string) fleet.Result { return verify(file, keyFile) })
	lost.CLI("backup", backup).Fails(f, 1, "exists")
	before, err := watcher.RegionStatus(lost.Region)
	if err != nil {
		f.Fatal(err)
	}
	for _, r := range f.Replicas(lost.Region) {
		r.Kill()
		if err := os.RemoveAll(r.Dir); err != nil {
			f.Fatal(err)
		}
	}

	again := f.Place(lost.Region, lost.Name)
	again.Peer, again.Gossip, again.DNS, again.HTTP = lost.Peer, lost.Gossip, lost.DNS, lost.HTTP
	restore := func(file string, more ...string) fleet.Result {
		return f.Run(append(append([]string{"restore", file}, again.Placing()...), more...)...)
	}
	refuseDamaged(f, backup, func(file string) fleet.Result { return restore(file, "--key-file", keyFile) })
	restore(backup).Fails(f, 1, "--key-file")
	restore(backup, "--key-file", f.Write("other.key", otherKey(f)+"\n")).Fails(f, 1, "key")
	restore(backup, "--key-file", keyFile).OK(f)
	again.Start()
	again.Ready()
	await.Until(f, 20*time.Second, watcher.String()+" to follow the new epoch", func() error {
		return newer(watcher, lost.Region, before.GetEpoch())
	})
	f.AnswersAll(15*time.Second, []*fleet.Replica{again, watcher}, "shop/durable", lost.Region, durable...)
	await.Until(f, 10*time.Second, "the policies to be refilled", func() error { return policiesAre(again, "shop/durable") })
	more := f.Endpoints(2)
	f.Pipe(fleet.ServicesFile("shop/durable", more...), "apply", "-f", "-", "--socket", again.Sock).OK(f)
	f.AnswersAll(15*time.Second, []*fleet.Replica{again, watcher}, "shop/durable", lost.Region, more...)
	f.Join(again, lost.Region, lost.Region+"-7")
	return again
}

func otherKey(t testing.TB) string {
	t.Helper()
	key, err := identity.NewSealKey()
	if err != nil {
		t.Fatal(err)
	}
	return key.Secret()
}

// refuseDamaged checks that damaged copies of a backup are refused.
func refuseDamaged(f *fleet.Fleet, backup string, restore func(string) fleet.Result) {
	f.Helper()
	good, err := os.ReadFile(backup)
	if err != nil {
		f.Fatal(err)
	}
	flipped := bytes.Clone(good)
	flipped[len(flipped)-40] ^= 1
	restore(f.Write("cut", string(good[:len(good)-100]))).Fails(f, 1, "backup")
	restore(f.Write("flipped", string(flipped))).Fails(f, 1, "backup")
	restore(f.Write("other", "something else\n")).Fails(f, 1, "expected a file that federator backup wrote")
	restore(filepath.Join(f.Dir, "none")).Fails(f, 1, "none")
}
