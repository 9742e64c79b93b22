package replica

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/test/support/must"
)

// editBackup changes the header of a region's backup.
func (f *simFederation) editBackup(region *simRegion, edit func(*backupHeader)) {
	line, rest, _ := bytes.Cut(must.Get(os.ReadFile(region.backup.path)), []byte("\n"))
	var head backupHeader
	must.OK(f.t, json.Unmarshal(line, &head))
	edit(&head)
	must.OK(f.t, os.WriteFile(region.backup.path, append(must.Get(head.line()), rest...), 0o600))
}

// requirePolicies requires that the named policies are in effect at some replicas, or are not.
func (f *simFederation) requirePolicies(nodes []*simNode, want map[string]bool) {
	f.t.Helper()
	for _, n := range nodes {
		for name, wanted := range want {
			if o := n.catalog.Object(policyKey(name)); (o != nil && !o.Deleted) != wanted {
				f.t.Errorf("%s has the policy %s: %+v; want it: %t", n, name, o, wanted)
			}
		}
	}
}

// propose runs a command in a region, without a note in the ledger.
func (f *simFederation) propose(n *simNode, cmd state.Command) {
	must.OK(f.t, n.region.Write(f.t.Context(), cmd))
}

func (f *simFederation) putPolicies(n *simNode, names ...string) {
	for _, name := range names {
		f.propose(n, &state.PutObject{ObjectKey: policyKey(name), Spec: []byte("{}")})
	}
}

// r1 deletes a policy after r2's backup, and all regions forget that. The policy must not return, and must not be lost either.
func TestOldBackupRevivesNothing(t *testing.T) {
	for name, age := range map[string]func(*backupHeader){
		"older than a year": func(h *backupHeader) { h.Taken = h.Taken.AddDate(-1, 0, -2) },
		"of release 0.8":    func(h *backupHeader) { h.Seeds[0].MaxProtocol = raftprotocol.KeptConnections },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, []int{1, 1}, func(f *simFederation) {
				f.putPolicies(f.node(2, 1), "kept", "forgotten", "reused", "reused")
				f.wait(2 * time.Second)
				f.takeBackup(f.node(2, 1))
				f.editBackup(f.regions[1], age)
				f.crash(f.node(2, 1))
				for _, name := range []string{"forgotten", "reused"} {
					deleted := f.node(1, 1).stored(policyKey(name))
					f.propose(f.node(1, 1), &state.DropObjects{Objects: []state.HeldObject{{ObjectKey: deleted.ObjectKey, Version: deleted.Version}}})
				}
				f.node(1, 1).catalog.Forget("r2")
				f.putPolicies(f.node(1, 1), "reused") // in generation 1, below the backup's

				f.split(allPackets, 2)
				f.restore(f.regions[1], false)
				f.wait(5 * time.Second)
				f.requirePolicies(f.regions[1].nodes, map[string]bool{"kept": true, "forgotten": true})
				f.heal()
				for range 100 {
					f.wait(100 * time.Millisecond)
					f.requirePolicies(f.regions[0].nodes, map[string]bool{"kept": true, "forgotten": false})
				}
				restored := f.node(2, 1)
				f.requirePolicies(f.running(), map[string]bool{"kept": true, "forgotten": false})
				if got := restored.stored(policyKey("reused")); got == nil || got.Version.Region != "r1" {
					f.t.Errorf("got %+v, want the version that r1 wrote after the deletion", got)
				}
				restored.region.Read(func(s *state.State) {
					if got := s.Undecided(); len(got) != 1 || got[0].Object.ObjectKey != policyKey("forgotten") {
						f.t.Errorf("got the undecided objects %+v, want the forgotten policy", got)
					}
				})
			})
		})
	}
}

func TestOldBackupsTakeEffectIfNoRegionHasSurvived(t *testing.T) {
	t.Parallel()
	simulate(t, []int{1, 1}, func(f *simFederation) {
		f.putPolicies(f.node(1, 1), "both")
		f.wait(2 * time.Second)
		f.takeBackup(f.node(1, 1))
		f.putPolicies(f.node(2, 1), "newer")
		f.takeBackup(f.node(2, 1))
		for _, region := range f.regions {
			f.editBackup(region, func(h *backupHeader) { h.Taken = time.Time{} })
			f.crash(region.nodes[0])
		}
		for _, region := range f.regions {
			f.restore(region, false)
		}
		f.awaitAgreement()
		f.requirePolicies(f.running(), map[string]bool{"both": true, "newer": true})
	})
}

// r2 is lost before it has signed a write, which only r3 has. The region that signs for r2 takes it back, unless it distrusts r3.
func TestUnsignedWritesAreTakenBack(t *testing.T) {
	for name, c := range map[string]struct {
		restored, trusted bool
	}{
		"by its restored writer":         {restored: true, trusted: true},
		"by the authority":               {trusted: true},
		"not from an untrusted region":   {restored: true},
		"nor by the authority from such": {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, []int{1, 1, 1}, func(f *simFederation) {
				for _, n := range []*simNode{f.node(1, 1), f.node(2, 1)} {
					if !c.trusted {
						key := catalog.ObjectKey{Kind: catalog.KindRegionTrust, Name: n.home.name}
						f.propose(n, &state.PutObject{ObjectKey: key, Spec: []byte(`{"regions":["r1","r2"]}`)})
					}
				}
				f.takeBackup(f.node(2, 1))
				unsigned := objectAttributedTo("r2", policyKey("last"), "{}")
				f.propose(f.node(3, 1), &state.MergeObjects{Objects: []catalog.Object{unsigned}})
				f.wait(3 * time.Second)
				f.requirePolicies(f.regions[0].nodes, map[string]bool{"last": false})
				if c.restored {
					f.restore(f.regions[1], false)
				} else {
					f.loseRegion(f.regions[1])
					f.wait(5 * time.Second)
					must.OK(f.t, f.deleteRegion(f.node(1, 1), f.regions[1]))
				}
				f.wait(10 * time.Second)
				f.requirePolicies(f.regions[0].nodes, map[string]bool{"last": c.trusted})
				if c.trusted && !f.node(3, 1).certs.Signers().HaveSigned(f.node(3, 1).stored(unsigned.ObjectKey)) {
					f.t.Error("the version has not been signed")
				}
				f.putPolicies(f.node(3, 1), "last") // lets the regions agree in any case
			})
		})
	}
}

// The clock is that of the test, so a tombstone is dated back instead.
func TestTombstonesExpire(t *testing.T) {
	t.Parallel()
	simulate(t, []int{1, 1}, func(f *simFederation) {
		old, recent := objectAttributedTo("r1", policyKey("old"), ""), objectAttributedTo("r1", policyKey("recent"), "")
		old.Version.HLC = time.Now().Add(30*time.Second - catalog.TombstoneLifetime).UnixNano()
		f.propose(f.node(1, 1), &state.MergeObjects{Objects: []catalog.Object{old, recent}})
		f.wait(3 * time.Second)
		if f.node(2, 1).stored(old.ObjectKey) == nil {
			f.t.Fatal("the tombstone was not stored")
		}
		f.wait(2 * time.Minute)
		for _, n := range f.running() {
			if n.catalog.Object(old.ObjectKey) != nil || n.stored(recent.ObjectKey) == nil {
				f.t.Errorf("%s has the tombstones %v and %v, want only the recent one", n, n.stored(old.ObjectKey), n.stored(recent.ObjectKey))
			}
		}
	})
}

// A policy is edited twice after the backup. The version in the backup was replaced on purpose, and not lost.
func TestRestoreReportsNoEditAsLost(t *testing.T) {
	t.Parallel()
	simulate(t, []int{1, 1}, func(f *simFederation) {
		for _, service := range []string{"shop/a", "shop/b"} {
			must.OK(f.t, f.applyPolicy(f.node(1, 1), service))
		}
		f.wait(2 * time.Second)
		f.takeBackup(f.node(1, 1))
		for _, editor := range []*simNode{f.node(1, 1), f.node(2, 1)} {
			must.OK(f.t, f.applyPolicy(f.node(1, 1), "shop/a"))
			must.OK(f.t, f.applyPolicy(editor, "shop/b"))
			f.wait(2 * time.Second)
		}
		f.restore(f.regions[0], false)
		f.wait(10 * time.Second)
		if region := f.regions[0]; (simReports{region: f.problems(f.node(1, 1))}).has(region, "write-lost", "") {
			f.t.Error("check reports a lost write")
		}
	})
}

// r3 gets a change of r1 only through r2. It must never have a part of it, also if r2 stores it together with others.
func TestForwardedChangeTakesEffectAtOnce(t *testing.T) {
	t.Parallel()
	simulate(t, []int{1, 1, 1}, func(f *simFederation) {
		const changes, objects = 3, 40
		spec := []byte(`{"regionOrder":["` + strings.Repeat("r", 20_000) + `"]}`) // two changes exceed a usual command
		f.cut(allPackets, 1, 3)
		f.cut(allPackets, 3, 1)
		f.crash(f.node(2, 1))
		for change := range changes {
			var puts []state.Command
			for i := range objects {
				puts = append(puts, &state.PutObject{ObjectKey: policyKey(fmt.Sprint(change, "-", i)), Spec: spec})
			}
			f.propose(f.node(1, 1), state.Batch(puts...))
			f.wait(10 * time.Millisecond)
		}
		view := f.node(3, 1).catalog
		watch := view.Watch()
		defer watch.Close()
		f.start(f.node(2, 1))
		for timeout, got := time.After(time.Minute), 0; got < changes*objects; watch.Take() {
			select {
			case <-watch.Changed():
			case <-timeout:
				f.t.Fatalf("r3 has %d policies", got)
			}
			if got = len(view.Objects(catalog.KindPolicy)); got%objects != 0 {
				f.t.Fatalf("r3 has %d policies, which is a part of a change", got)
			}
		}
	})
}

// During an upgrade no write is signed. r3 must still refuse an admin that r1 has revoked, although only r2 can tell it.
func TestUnsignedRevocationIsForwarded(t *testing.T) {
	t.Parallel()
	simulate(t, []int{1, 1, 1}, func(f *simFederation) {
		must.OK(f.t, f.createAdmin(f.node(1, 1)))
		f.wait(2 * time.Second)
		admin := f.node(3, 1).stored(simAdmin)
		f.crash(f.node(1, 1))
		revocation := objectAttributedTo("r1", provenance.RevocationKey(admin), "{}")
		f.propose(f.node(2, 1), &state.MergeObjects{Objects: []catalog.Object{revocation}})
		f.wait(3 * time.Second)
		if !f.node(3, 1).provenance.IsRevoked(admin) {
			f.t.Error("r3 does not know the revocation")
		}
		f.ledger.noteUncertain(simAdmin) // the revoking region deletes it later
	})
}
