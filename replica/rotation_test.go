package replica

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// initAt creates a trust domain at the given time. It returns the running replica a of the authority region west, and the
// recovery key.
func initAt(t *testbed, at time.Time) (*agent, *identity.SealKey) {
	t.Helper()
	p, recovery := newPlace(t, "west", "a"), must.Get(identity.NewSealKey())
	must.Get(Init(InitOptions{
		Place:             p,
		TrustDomain:       "test.example",
		RecoveryRecipient: recovery.Recipient(),
		Now:               func() time.Time { return at },
	}))
	a := start(t, p, noServices)
	awaitRotationsDone(t, a)
	return a, recovery
}

func (a *agent) restarted(t *testbed) *agent {
	_ = a.stop()
	return start(t, Place{DataDir: string(a.dir)}, a.cfg.Services)
}

func (a *agent) changeCA(t *testbed, c *pb.ChangeCARequest) (answer *pb.ChangeCAResponse) {
	t.Helper()
	await.Until(t, 2*waitTimeout, c.GetAction(), func() (err error) {
		answer, err = a.rotator.Change(t.Context(), c, "tester", "test")
		return err
	})
	return answer
}

// rotate starts a rotation of the keys of a level, such as "root". It does not wait for acknowledgements from the regions in
// without.
func (a *agent) rotate(t *testbed, level string, without ...string) {
	t.Helper()
	a.changeCA(t, &pb.ChangeCARequest{Action: "rotate", Level: level, Without: without})
}

// useSpare makes a change that requires the recovery key.
func (a *agent) useSpare(t *testbed, c *pb.ChangeCARequest, recovery *identity.SealKey) {
	t.Helper()
	c.DryRun = true
	c.SpareKey = must.Get(identity.Unseal(a.changeCA(t, c).GetSealedSpare(), recovery))
	c.DryRun = false
	a.changeCA(t, c)
}

func (a *agent) root() identity.KeyID { return a.certs.Plan().Root.Active().ID }

// awaitProblemText waits until "federator check" on the agent reports a problem that contains text.
func (a *agent) awaitProblemText(t *testbed, text string) {
	t.Helper()
	await.Until(t, 2*waitTimeout, "check to say "+text, func() error {
		found := must.Get(a.operatorServer().Check(t.Context(), nil)).GetProblems()
		if !slices.ContainsFunc(found, func(p *pb.Problem) bool { return strings.Contains(p.GetFound(), text) }) {
			return fmt.Errorf("found %v", found)
		}
		return nil
	})
}

// awaitRotationsDone waits until no rotation of the root or of the agents' CAs is under way, and the agents trust each other.
func awaitRotationsDone(t *testbed, all ...*agent) {
	t.Helper()
	await.Until(t, 2*waitTimeout, "the rotations to end", func() error {
		for _, a := range all {
			plan := a.certs.Plan()
			history := plan.Region(a.info.Replica.Region)
			if history == nil || !history.Settled() || !plan.Root.Settled() || a.certs.Ack().Rekey < history.Rekey ||
				plan.Version != all[0].certs.Plan().Version ||
				!bytes.Equal(a.keys.Source.Chain()[1], history.Active().Certificate) || a.rotator.Status().GetProgress() == nil {
				return fmt.Errorf("%s/%s has %v", a.info.Replica.Region, a.info.Replica.Name, a.rotator.Status())
			}
			if err := listFollows(plan, a.verifier.List()); err != nil {
				return err
			}
		}
		return checkMutualTrust(all...)
	})
}

// listFollows is nil if the trust list has no CA that the plan has removed. The authority region writes the plan first,
// and then the list.
func listFollows(plan *rotation.Plan, list identity.List) error {
	for _, listed := range list.Intermediates {
		history := plan.Region(listed.Region)
		if key := history.Key(listed.KeyID); key != nil && !slices.Contains(history.Listed(), key) {
			return fmt.Errorf("the trust list still has CA %s of %s", listed.KeyID.Short(), listed.Region)
		}
	}
	return nil
}

// checkMutualTrust returns an error unless every agent accepts the certificates of all agents.
func checkMutualTrust(all ...*agent) error {
	for _, a := range all {
		for _, b := range all {
			if _, err := a.verifier.VerifyChain(b.keys.Source.Chain(), time.Now()); err != nil {
				return err
			}
		}
	}
	return nil
}

// svid returns a new workload certificate for a service account in the namespace shop.
func (a *agent) svid(t *testbed, account string) (answer *pb.SignSVIDResponse) {
	t.Helper()
	csr := must.Get(identity.NewRequest(must.Get(identity.NewKey()), identity.WorkloadID(a.info.TrustDomain, "shop", account), nil, nil))
	await.Until(t, 2*waitTimeout, "an SVID", func() (err error) {
		answer, err = a.operatorServer().SignSVID(t.Context(), &pb.SignSVIDRequest{Csr: csr, Ttl: durationpb.New(time.Hour)})
		return err
	})
	return answer
}

// verifyWithBundle verifies a chain against the bundle alone, like a program that does not know the trust list.
func verifyWithBundle(t *testbed, a *agent, chain [][]byte) error {
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	o.Roots.AppendCertsFromPEM(identity.PEM(identity.DER(a.verifier.Bundle())...))
	o.Intermediates.AppendCertsFromPEM(identity.PEM(chain[1]))
	_, err := must.Get(identity.ParseCertificate(chain[0])).Verify(o)
	return err
}

func (a *agent) awaitAuditEntry(t *testbed, text string) {
	t.Helper()
	err := await.Poll(t.Context(), waitTimeout, func() error {
		var trail string
		a.region.Read(func(s *state.State) { trail = fmt.Sprint(s.Audit(0)) })
		if !strings.Contains(trail, text) {
			return fmt.Errorf("expected %q in the audit trail, found %s", text, trail)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A root rotation waits for stopped replicas, and check names them. If the operator skips them, they must catch up when they
// return, even two roots later. A token that pins the first root must still work.
func TestRotationNamesLaggingReplicasWhichCatchUp(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		standby, east := west.admit(t, "west", "b", noServices), west.admit(t, "east", "a", noServices)
		awaitRotationsDone(t, west, standby, east)
		firstRoot := west.root()
		oldToken := west.joinToken(t)
		oldKey := standby.keys.Source.Signer()
		oldToken.Pins = []identity.KeyID{firstRoot}
		_, _ = standby.stop(), east.stop()

		west.rotate(t, "root")
		west.awaitProblemText(t, "root: region east has not acknowledged")
		west.awaitProblemText(t, "root: replica b in west has not acknowledged")
		if west.root() != firstRoot {
			t.Fatal("the new root signs although the stopped replicas have not acknowledged it")
		}
		// Rotate the CA of west, and the root twice, without waiting for the stopped replicas.
		west.changeCA(t, &pb.ChangeCARequest{Action: "rotate", Level: "intermediate", Region: "west", Without: []string{"east", "west"}})
		for range 2 {
			west.rotate(t, "root", "east", "west") // skips the stopped replicas of both regions
			awaitRotationsDone(t, west)
		}
		if n := len(west.certs.Plan().Root.In(rotation.Removed)); n != 2 {
			t.Fatalf("expected two former roots, found %d", n)
		}
		standby, east = standby.restarted(t), east.restarted(t)
		awaitRotationsDone(t, west, standby, east)
		if identity.PublicKeyID(oldKey.Public()) == identity.CertKeyID(standby.keys.Source.Leaf()) {
			t.Error("the standby has kept its key")
		}
		awaitRotationsDone(t, west.restarted(t), standby.restarted(t), east) // their keys now differ from those in replica.json
		p := newPlace(t, "south", "a")
		await.Until(t, 2*waitTimeout, "a join by the pin of the first root", func() error {
			_, err := Join(t.Context(), JoinOptions{Place: p, Token: oldToken})
			return err
		})
	})
}

// A voter of east, which holds that region's CA, is removed as compromised. The CA, the root, the gossip key, the voter's
// earlier key and unused tokens must all become invalid. Workloads of west must keep working.
// The root is replaced because most programs verify only the root, and would go on accepting the stolen CA.
func TestCompromisedVoterTaintsCAAndRoot(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		awaitRotationsDone(t, west, east)
		b, stolen := east.admit(t, "east", "b", noServices), east.admit(t, "east", "c", noServices)
		await.True(t, longTimeout, "three voters", func() bool { return hasThreeVoters(t, east) && stolen.keystore.HoldsCA() })
		formerKey := identity.CertKeyID(stolen.keys.Source.Leaf())
		east.rotate(t, "leaf")
		awaitRotationsDone(t, west, east, b, stolen)
		// The workloads get their certificates once the next root is published, so that the rotation need not wait for them.
		west.changeCA(t, &pb.ChangeCARequest{Action: "pause"})
		west.rotate(t, "root")
		await.True(t, waitTimeout, "the next root", func() bool { return len(east.verifier.Roots()) == 3 }) // active, spare and next
		westWorkload, eastWorkload := west.svid(t, "checkout").GetChain(), east.svid(t, "cart").GetChain()
		firstRoot := west.root()
		ring := west.keystore.Ring.List() // the gossip keys, which the stolen voter knows
		unusedToken := west.joinToken(t)
		ca, _ := stolen.keystore.Signer()
		// The thief uses the CA to impersonate replica a.
		forged := must.Get(ca.SignReplica(identity.ReplicaRequest{Name: "a", PublicKey: must.Get(identity.NewKey()).Public()}, time.Now()))
		_ = stolen.stop()

		await.Until(t, 2*waitTimeout, "leave", func() error {
			_, err := east.operatorServer().Leave(t.Context(), &pb.LeaveRequest{Name: "c", Compromised: true, Force: true})
			return err
		})
		for _, a := range []*agent{west, east, b} {
			await.True(t, 2*waitTimeout, "the stolen CA and gossip key are worthless", func() bool {
				_, err := a.verifier.VerifyTrust(forged)
				return err != nil && verifyWithBundle(t, a, forged) != nil && !slices.Contains(a.keystore.Ring.List(), ring[0])
			})
			if err := verifyWithBundle(t, a, westWorkload); err != nil {
				t.Errorf("expected the workload of west to stay trusted, found %v", err)
			}
			if verifyWithBundle(t, a, eastWorkload) == nil {
				t.Error("the workload of east, which the stolen CA signed, is still trusted")
			}
			if a.certs.IsRevoked() {
				t.Error("a replica that was not compromised is revoked")
			}
		}
		await.Until(t, 2*waitTimeout, "the replicas to trust each other", func() error { return checkMutualTrust(west, east, b) })
		if !slices.ContainsFunc(west.verifier.List().Revoked, func(r identity.Revocation) bool { return r.KeyID == formerKey }) {
			t.Error("the stolen voter's earlier key is not revoked")
		}
		east.awaitProblemText(t, "workloads (shop/cart) in east") // check names the holders of certificates from the stolen CA
		west.awaitAuditEntry(t, "ca-taint")
		if _, err := Join(t.Context(), JoinOptions{Place: newPlace(t, "west", "x"), Token: unusedToken}); !errors.Is(err, enroll.ErrUnknownToken) {
			t.Errorf("expected the open token to be revoked, found %v", err)
		}
		unusedToken.Pins = []identity.KeyID{firstRoot}
		if _, err := Join(t.Context(), JoinOptions{Place: newPlace(t, "west", "x"), Token: unusedToken}); !errors.Is(err, enroll.ErrWrongPin) ||
			!strings.Contains(err.Error(), "tainted") {
			t.Errorf("expected the old pin to be refused as tainted, found %v", err)
		}
	})
}

// Check must name the pods that a new root would break: those that pin only a root that has been replaced.
func TestPodsThatCannotFollowTheRootAreNamed(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		firstRoot := west.root()

		// Declaring a region's CA stolen (a taint) also taints and replaces the root, so a pin of firstRoot becomes outdated.
		west.changeCA(t, &pb.ChangeCARequest{Action: "taint", Level: "intermediate", Region: "west", WithoutWorkloads: true})
		awaitRotationsDone(t, west)
		pods := (&apiServer{}).attachTo(west) // a fake API server, which accepts validPodToken for shop/web
		fetch := newSVIDRequest(t, validPodToken, identity.ID{})
		fetch.Pins = []identity.KeyID{firstRoot}
		must.Get(pods.IssueSVID(t.Context(), fetch))
		west = west.restarted(t) // the replica must remember the pod across a restart
		west.awaitProblemText(t, "workloads with an old pin (shop/web) in west")
	})
}

// The authority region declares the root stolen (tainted), and replaces it with the spare. Every region must then refuse a
// trust list that the stolen root has signed, however high its sequence number. Existing certificates must keep working.
func TestStolenRootSignsNothingAfterItsTaint(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, recovery := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		awaitRotationsDone(t, west, east)
		workload := east.svid(t, "cart").GetChain()
		stolen, _ := west.keystore.Root()

		// Only west, the authority region, may taint the root.
		const noActor, noOrigin = "", ""
		_, err := east.rotator.Change(t.Context(), &pb.ChangeCARequest{Action: "taint", Level: "root"}, noActor, noOrigin)
		if !strings.Contains(fmt.Sprint(err), "authority region west") {
			t.Errorf("expected another region to be refused, found %v", err)
		}
		west.useSpare(t, &pb.ChangeCARequest{Action: "taint", Level: "root"}, recovery)
		for _, a := range []*agent{west, east} {
			await.True(t, waitTimeout, "the stolen root has left the bundle", func() bool {
				return !slices.Contains(identity.KeyIDs(a.verifier.Bundle()), stolen.KeyID())
			})

			// The thief signs a list and a lineage whose numbers are far ahead of the real ones.
			list := a.verifier.List()
			list.Sequence += 1 << 40
			lineage := must.Get(stolen.SignLineage(identity.Lineage{Version: 1 << 40}))
			if changed, err := a.verifier.Learn(must.Get(stolen.SignList(list)), lineage); changed || !errors.Is(err, identity.ErrUntrustedList) {
				t.Errorf("expected the thief's list to be refused, found %v, %v", changed, err)
			}
			if err := errors.Join(verifyWithBundle(t, a, workload), checkMutualTrust(west, east)); err != nil {
				t.Error(err)
			}
		}
	})
}

// east can take over as the authority region once west is down, and no service may disappear meanwhile. When west returns, it
// must become an ordinary region, without the root's key.
func TestTakeoverDemotesFormerAuthority(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, recovery := initAt(t, time.Now())
		east, south := west.admit(t, "east", "a", noServices), west.admit(t, "south", "a", writeServices(t, "127.0.0.31"))
		awaitRotationsDone(t, west, east, south)

		// A takeover without force is refused while west is up. Also wait until east has the service of south.
		await.Until(t, 2*waitTimeout, "a refusal while the authority answers", func() error {
			const noActor, noOrigin = "", ""
			_, err := east.rotator.Change(t.Context(), &pb.ChangeCARequest{Action: "takeover", DryRun: true}, noActor, noOrigin)
			if !strings.Contains(fmt.Sprint(err), "still answers") || len(backendRegions(east, "shop/checkout")) == 0 {
				return fmt.Errorf("found %v", err)
			}
			return nil
		})
		east.changeCA(t, &pb.ChangeCARequest{Action: "takeover", Force: true, DryRun: true}) // waits until east has the spare root

		// West goes down, and east makes the spare root the active one.
		spare := west.certs.Plan().Spare.Active().ID
		_ = west.stop()
		east.useSpare(t, &pb.ChangeCARequest{Action: "takeover"}, recovery)
		await.True(t, waitTimeout, "south follows", func() bool {
			// Only south exports the service, so east and south must each see it in one region.
			if len(backendRegions(east, "shop/checkout"))+len(backendRegions(south, "shop/checkout")) != 2 {
				t.Fatal("a service was gone meanwhile")
			}
			return south.members.Authority() == "east" && south.root() == spare
		})
		// Each refused takeover has called south without a certificate. That is limited by address, and all replicas here have the same.
		time.Sleep(3 * time.Second)
		north := south.admit(t, "north", "a", noServices) // adding a region requires a working authority region

		// West returns, to a federation of four regions.
		west = west.restarted(t)
		awaitRotationsDone(t, east, south.restarted(t), north, west)
		await.True(t, waitTimeout, "west is an ordinary region, and there is a new spare", func() bool {
			_, holds := west.keystore.Root()
			return !holds && !west.region.About().Authority && len(west.members.Regions()) == 4 && east.certs.Plan().Spare.Active() != nil
		})
	})
}

// The CAs and the gossip key are rotated after a region's backup. The restored region has only outdated keys, and must still
// reconnect to the other region.
func TestRestoreFromBackupOlderThanCA(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	// lost is the index, in all, of the region that is restored.
	for lost, name := range []string{"the authority region", "another region"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testbed) {
				west, recovery := initAt(t, time.Now())
				all := []*agent{west, west.admit(t, "east", "a", noServices)}
				awaitRotationsDone(t, all...)
				region, other := all[lost].info.Replica.Region, all[1-lost]
				backup := must.Get(os.ReadFile(all[lost].backup(t, recovery.Recipient())))
				west.rotate(t, "intermediate")
				west.rotate(t, "gossip")
				awaitRotationsDone(t, all...)
				// The keyring starts at version 1, and a rotation has three steps: add the new key, use it, and drop the old one.
				await.True(t, waitTimeout, "another gossip key", func() bool { return other.keystore.Keyring().Version == 4 })
				_ = all[lost].stop()

				p := newPlace(t, region, "z")
				must.Get(Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: recovery.Secret()}))
				all[lost] = start(t, p, noServices)
				await.True(t, 2*waitTimeout, "the other region has the restored region's epoch, and the same gossip keys", func() bool {
					return other.catalog.Version(region).Epoch == 2 && slices.Equal(all[0].keystore.Ring.List(), all[1].keystore.Ring.List())
				})
				awaitRotationsDone(t, all...)
				all[0].awaitAuditEntry(t, "ca-revive") // the authority region has certified the backup's CA again
			})
		})
	}
}

// The backup lacks the current root's key, so the restored authority region must take over with the spare root.
func TestTakeoverAfterRestoreFromBeforeRootRotation(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, recovery := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		awaitRotationsDone(t, west, east)
		backup := must.Get(os.ReadFile(west.backup(t, recovery.Recipient())))
		south := west.admit(t, "south", "a", noServices)
		west.rotate(t, "root")
		awaitRotationsDone(t, west, east, south)
		_ = west.stop()

		p := newPlace(t, "west", "z")
		must.Get(Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: recovery.Secret()}))
		west = start(t, p, noServices)
		west.awaitProblemText(t, "an older one, or none") // check reports this in place of the key of the active root
		west.useSpare(t, &pb.ChangeCARequest{Action: "takeover"}, recovery)
		await.True(t, 2*waitTimeout, "it knows the region that came after the backup", func() bool {
			return west.region.Record("south") != nil
		})
		awaitRotationsDone(t, west, east, south)
	})
}

// Only the Raft log is lost. The data directory keeps keys that are newer than the backup, and the region must work with them.
func TestOldBackupIsRestoredBesideNewerKeys(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		backup := must.Get(os.ReadFile(west.backup(t)))
		// The same backup is restored twice: one rotation behind the keys on disk, and then two.
		for range 2 {
			west.rotate(t, "root")
			west.rotate(t, "intermediate")
			awaitRotationsDone(t, west)
			if err := errors.Join(west.stop(), os.RemoveAll(west.dir.Raft())); err != nil {
				t.Fatal(err)
			}
			must.Get(Restore(RestoreOptions{Place: Place{DataDir: string(west.dir)}, Archive: bytes.NewReader(backup)}))
			west = west.restarted(t)
			awaitRotationsDone(t, west)
		}
		awaitRotationsDone(t, west, west.admit(t, "west", "b", noServices))
	})
}

// The trust domain was created so many days ago that the region's CA, or the root as well, has expired before the first start.
// A region's CA lasts 60 days, and a root 365. The replica must activate a new CA, and be able to admit another region.
func TestStartRecoversFromExpiredCAs(t *testing.T) {
	t.Parallel()
	for name, days := range map[string]int{"the CA": 90, "the root too": 800} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testbed) {
				west, _ := initAt(t, time.Now().AddDate(0, 0, -days))
				awaitRotationsDone(t, west, west.admit(t, "east", "a", noServices))
				west.awaitAuditEntry(t, "CA of west ca-activate")
			})
		})
	}
}
