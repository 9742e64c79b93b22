package federation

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

	"github.com/federator/federator/federation/internal/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/pb"
)

// initAt creates a trust domain at the given time, and returns its running first replica and its recovery key.
func initAt(t *testing.T, at time.Time) (*agent, *identity.SealKey) {
	t.Helper()
	p, recovery := newPlace(t, "west", "a"), got(identity.NewSealKey())(t)
	got(Init(InitOptions{Place: p, TrustDomain: "test.example", RecoveryRecipient: recovery.Recipient(), Now: func() time.Time { return at }}))(t)
	a := start(t, p, "")
	awaitSettled(t, a)
	return a, recovery
}

// got(call())(t) returns the result of the call, and fails the test if the call returned an error.
func got[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func (a *agent) restarted(t *testing.T) *agent {
	_ = a.stop()
	return start(t, Place{DataDir: string(a.dir)}, "")
}

func (a *agent) changeCA(t *testing.T, c *pb.ChangeCARequest) (answer *pb.ChangeCAResponse) {
	t.Helper()
	await.Until(t, 2*patience, c.GetAction(), func() (err error) {
		answer, err = a.rotator.Change(t.Context(), c, "tester", "test")
		return err
	})
	return answer
}

func (a *agent) rotate(t *testing.T, level string, without ...string) {
	t.Helper()
	a.changeCA(t, &pb.ChangeCARequest{Action: "rotate", Level: level, Without: without})
}

// useSpare makes a change that requires the recovery key.
func (a *agent) useSpare(t *testing.T, c *pb.ChangeCARequest, recovery *identity.SealKey) {
	t.Helper()
	c.DryRun = true
	c.SpareKey = got(identity.Unseal(a.changeCA(t, c).GetSealedSpare(), recovery))(t)
	c.DryRun = false
	a.changeCA(t, c)
}

func (a *agent) root() identity.KeyID { return a.certs.Plan().Root.Active().ID }

func (a *agent) awaitProblemText(t *testing.T, text string) {
	t.Helper()
	await.Until(t, 2*patience, "check to say "+text, func() error {
		found := got(a.operatorServer().Check(t.Context(), nil))(t).GetProblems()
		if !slices.ContainsFunc(found, func(p *pb.Problem) bool { return strings.Contains(p.GetFound(), text) }) {
			return fmt.Errorf("found %v", found)
		}
		return nil
	})
}

// awaitSettled waits until no rotation of the root or of the agents' CAs is under way, and the agents trust each other.
func awaitSettled(t *testing.T, all ...*agent) {
	t.Helper()
	await.Until(t, 2*patience, "the rotations to end", func() error {
		for _, a := range all {
			plan := a.certs.Plan()
			own := plan.Region(a.info.Replica.Region)
			if own == nil || !own.Settled() || !plan.Root.Settled() || a.certs.Ack().Rekey < own.Rekey || plan.Version != all[0].certs.Plan().Version ||
				!bytes.Equal(a.keys.Source.Chain()[1], own.Active().Certificate) || a.rotator.Status().GetProgress() == nil {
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

func (a *agent) svid(t *testing.T, account string) (answer *pb.SignSVIDResponse) {
	t.Helper()
	csr := got(identity.NewRequest(got(identity.NewKey())(t), identity.WorkloadID(a.info.TrustDomain, "shop", account), nil, nil))(t)
	await.Until(t, 2*patience, "an SVID", func() (err error) {
		answer, err = a.operatorServer().SignSVID(t.Context(), &pb.SignSVIDRequest{Csr: csr, Ttl: durationpb.New(time.Hour)})
		return err
	})
	return answer
}

// verifyWithBundle verifies a chain against the bundle alone, like a program that does not know the trust list.
func verifyWithBundle(t *testing.T, a *agent, chain [][]byte) error {
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	o.Roots.AppendCertsFromPEM(identity.PEM(identity.DER(a.verifier.Bundle())...))
	o.Intermediates.AppendCertsFromPEM(identity.PEM(chain[1]))
	_, err := got(identity.ParseCertificate(chain[0]))(t).Verify(o)
	return err
}

func (a *agent) awaitAuditEntry(t *testing.T, text string) {
	t.Helper()
	err := await.Poll(t.Context(), patience, func() error {
		var trail string
		a.region.Read(func(s *state.State) { trail = fmt.Sprint(s.Audit(0)) })
		if !strings.Contains(trail, text) {
			return fmt.Errorf("expected %q in the audit trail, found %s", text, trail)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, a.logged(t))
	}
}

func TestRotationNamesLaggingReplicasWhichCatchUp(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west, _ := initAt(t, time.Now())
	standby, east := west.admit(t, "west", "b", ""), west.admit(t, "east", "a", "")
	awaitSettled(t, west, standby, east)
	first := west.root()
	oldToken := west.invite(t)
	oldKey := standby.keys.Source.Signer()
	oldToken.Pins = []identity.KeyID{first}
	_, _ = standby.stop(), east.stop()

	west.rotate(t, "root")
	west.awaitProblemText(t, "root: region east has not acknowledged")
	west.awaitProblemText(t, "root: replica b in west has not acknowledged")
	if west.root() != first {
		t.Fatal("the new root signs although two have not acknowledged it")
	}
	west.changeCA(t, &pb.ChangeCARequest{Action: "rotate", Level: "intermediate", Region: "west", Without: []string{"east", "west"}})
	for range 2 {
		west.rotate(t, "root", "east", "west")
		awaitSettled(t, west)
	}
	if n := len(west.certs.Plan().Root.In(rotation.Removed)); n != 2 {
		t.Fatalf("expected two former roots, found %d", n)
	}
	standby, east = standby.restarted(t), east.restarted(t)
	awaitSettled(t, west, standby, east)
	if identity.PublicKeyID(oldKey.Public()) == identity.CertKeyID(standby.keys.Source.Leaf()) {
		t.Error("the standby has kept its key")
	}
	awaitSettled(t, west.restarted(t), standby.restarted(t), east) // their keys now differ from those in replica.json
	p := newPlace(t, "south", "a")
	await.Until(t, 2*patience, "a join by the pin of the first root", func() error {
		_, err := Join(t.Context(), JoinOptions{Place: p, Token: oldToken})
		return err
	})
}

func TestCompromisedVoterTaintsCAAndRoot(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west, _ := initAt(t, time.Now())
	east := west.admit(t, "east", "a", "")
	awaitSettled(t, west, east)
	b, stolen := east.admit(t, "east", "b", ""), east.admit(t, "east", "c", "")
	await.True(t, longTimeout, "three voters", func() bool { return voters(east) == 3 && stolen.keystore.HoldsCA() })
	former := identity.CertKeyID(stolen.keys.Source.Leaf())
	east.rotate(t, "leaf")
	awaitSettled(t, west, east, b, stolen)
	// The workloads get their certificates once the next root is published, so that it need not wait.
	west.changeCA(t, &pb.ChangeCARequest{Action: "pause"})
	west.rotate(t, "root")
	await.True(t, patience, "the next root", func() bool { return len(east.verifier.Roots()) == 3 })
	untouched, hit := west.svid(t, "checkout").GetChain(), east.svid(t, "cart").GetChain()
	first := west.root()
	ring := west.keystore.Ring.List()
	open := west.invite(t) // a token that stays unused
	ca, _ := stolen.keystore.Signer()
	forged := got(ca.SignReplica(identity.ReplicaRequest{Name: "a", PublicKey: got(identity.NewKey())(t).Public()}, time.Now()))(t)
	_ = stolen.stop()

	await.Until(t, 2*patience, "leave", func() error {
		_, err := east.operatorServer().Leave(t.Context(), &pb.LeaveRequest{Name: "c", Compromised: true, Force: true})
		return err
	})
	for _, a := range []*agent{west, east, b} {
		await.True(t, 2*patience, "the stolen CA and gossip key are worthless", func() bool {
			_, err := a.verifier.VerifyTrust(forged)
			return err != nil && verifyWithBundle(t, a, forged) != nil && !slices.Contains(a.keystore.Ring.List(), ring[0])
		})
		if err := verifyWithBundle(t, a, untouched); err != nil || verifyWithBundle(t, a, hit) == nil || a.certs.IsRevoked() {
			t.Errorf("expected the workload of west to count, that of east not, and east to stay a member; found %v", err)
		}
	}
	await.Until(t, 2*patience, "the replicas to trust each other", func() error { return checkMutualTrust(west, east, b) })
	if !slices.ContainsFunc(west.verifier.List().Revoked, func(r identity.Revocation) bool { return r.KeyID == former }) {
		t.Error("the key that it had before is not revoked")
	}
	east.awaitProblemText(t, "workloads (shop/cart) in east")
	west.awaitAuditEntry(t, "ca-taint")
	if _, err := Join(t.Context(), JoinOptions{Place: newPlace(t, "west", "x"), Token: open}); !errors.Is(err, enroll.ErrUnknownToken) {
		t.Errorf("expected the open token to be revoked, found %v", err)
	}
	open.Pins = []identity.KeyID{first}
	if _, err := Join(t.Context(), JoinOptions{Place: newPlace(t, "west", "x"), Token: open}); !errors.Is(err, enroll.ErrWrongPin) || !strings.Contains(err.Error(), "tainted") {
		t.Errorf("expected the old pin to lead nowhere, found %v", err)
	}
}

func TestPodsThatCannotFollowTheRootAreNamed(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west, _ := initAt(t, time.Now())
	first := west.root()
	pods := (&apiServer{}).attachTo(west)
	fetch := newSVIDRequest(t, validPodToken, identity.ID{})
	got(pods.IssueSVID(t.Context(), fetch))(t) // without pins, as older builds ask
	west = west.restarted(t)
	west.rotate(t, "root")
	west.awaitProblemText(t, "root: workloads with an older federator (shop/web) in west")

	west.changeCA(t, &pb.ChangeCARequest{Action: "taint", Level: "intermediate", Region: "west", WithoutWorkloads: true})
	awaitSettled(t, west)
	fetch.Pins = []identity.KeyID{first}
	got((&apiServer{}).attachTo(west).IssueSVID(t.Context(), fetch))(t)
	west.awaitProblemText(t, "workloads with an old pin (shop/web) in west")
}

func TestStolenRootSignsNothingAfterItsTaint(t *testing.T) {
	t.Parallel()
	west, recovery := initAt(t, time.Now())
	east := west.admit(t, "east", "a", "")
	awaitSettled(t, west, east)
	workload := east.svid(t, "cart").GetChain()
	stolen, _ := west.keystore.Root()
	if _, err := east.rotator.Change(t.Context(), &pb.ChangeCARequest{Action: "taint", Level: "root"}, "", ""); !strings.Contains(fmt.Sprint(err), "authority region west") {
		t.Errorf("expected another region to be refused, found %v", err)
	}
	west.useSpare(t, &pb.ChangeCARequest{Action: "taint", Level: "root"}, recovery)
	for _, a := range []*agent{west, east} {
		await.True(t, patience, "it has left the bundle", func() bool {
			return !slices.Contains(identity.KeyIDs(a.verifier.Bundle()), stolen.KeyID())
		})
		list := a.verifier.List()
		list.Sequence += 1 << 40
		lineage := got(stolen.SignLineage(identity.Lineage{Version: 1 << 40}))(t)
		if changed, err := a.verifier.Learn(got(stolen.SignList(list))(t), lineage); changed || !errors.Is(err, identity.ErrUntrustedList) {
			t.Errorf("expected the thief's list to be refused, found %v, %v", changed, err)
		}
		if err := errors.Join(verifyWithBundle(t, a, workload), checkMutualTrust(west, east)); err != nil {
			t.Error(err)
		}
	}
}

func TestTakeoverDemotesFormerAuthority(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west, recovery := initAt(t, time.Now())
	east, south := west.admit(t, "east", "a", ""), west.admit(t, "south", "a", writeServices(t, "127.0.0.31"))
	awaitSettled(t, west, east, south)
	await.Until(t, 2*patience, "a refusal while the authority answers", func() error {
		_, err := east.rotator.Change(t.Context(), &pb.ChangeCARequest{Action: "takeover", DryRun: true}, "", "")
		if !strings.Contains(fmt.Sprint(err), "still answers") || len(backends(east, "shop/checkout")) == 0 {
			return fmt.Errorf("found %v", err)
		}
		return nil
	})
	east.changeCA(t, &pb.ChangeCARequest{Action: "takeover", Force: true, DryRun: true}) // waits until east has the spare root
	spare := west.certs.Plan().Spare.Active().ID
	_ = west.stop()
	east.useSpare(t, &pb.ChangeCARequest{Action: "takeover"}, recovery)
	await.True(t, patience, "south follows", func() bool {
		if len(backends(east, "shop/checkout"))+len(backends(south, "shop/checkout")) != 2 {
			t.Fatal("a service was gone meanwhile")
		}
		return south.members.Authority() == "east" && south.root() == spare
	})
	north := south.admit(t, "north", "a", "") // adding a region requires a working authority region

	west = west.restarted(t)
	awaitSettled(t, east, south.restarted(t), north, west)
	await.True(t, patience, "west is an ordinary region, and there is a new spare", func() bool {
		_, holds := west.keystore.Root()
		return !holds && !west.region.About().Authority && len(west.members.Regions()) == 4 && east.certs.Plan().Spare.Active() != nil
	})
}

func TestRestoreFromBackupOlderThanCA(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	for lost, name := range []string{"the authority region", "another region"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			west, recovery := initAt(t, time.Now())
			all := []*agent{west, west.admit(t, "east", "a", "")}
			awaitSettled(t, all...)
			region, other := all[lost].info.Replica.Region, all[1-lost]
			backup := got(os.ReadFile(all[lost].backup(t, recovery.Recipient())))(t)
			west.rotate(t, "intermediate")
			west.rotate(t, "gossip")
			awaitSettled(t, all...)
			// The keyring starts at version 1, and a rotation has three steps: add the new key, use it, and drop the old one.
			await.True(t, patience, "another gossip key", func() bool { return other.keystore.Keyring().Version == 4 })
			_ = all[lost].stop()

			p := newPlace(t, region, "z")
			got(Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: recovery.Secret()}))(t)
			all[lost] = start(t, p, "")
			await.True(t, 2*patience, "it is heard again", func() bool {
				return other.catalog.Version(region).Epoch == 2 && slices.Equal(all[0].keystore.Ring.List(), all[1].keystore.Ring.List())
			})
			awaitSettled(t, all...)
			all[0].awaitAuditEntry(t, "ca-revive")
		})
	}
}

// The backup lacks the current root's key, so the restored authority region must take over with the spare root.
func TestTakeoverAfterRestoreFromBeforeRootRotation(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west, recovery := initAt(t, time.Now())
	east := west.admit(t, "east", "a", "")
	awaitSettled(t, west, east)
	backup := got(os.ReadFile(west.backup(t, recovery.Recipient())))(t)
	south := west.admit(t, "south", "a", "")
	west.rotate(t, "root")
	awaitSettled(t, west, east, south)
	_ = west.stop()

	p := newPlace(t, "west", "z")
	got(Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: recovery.Secret()}))(t)
	west = start(t, p, "")
	west.awaitProblemText(t, "an older one, or none")
	west.useSpare(t, &pb.ChangeCARequest{Action: "takeover"}, recovery)
	await.True(t, 2*patience, "it knows the region that came after the backup", func() bool { return west.region.Record("south") != nil })
	awaitSettled(t, west, east, south)
}

// Only the Raft log is lost. The data directory keeps keys that are newer than the backup, and the region must work with them.
func TestOldBackupIsRestoredBesideNewerKeys(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west, _ := initAt(t, time.Now())
	backup := got(os.ReadFile(west.backup(t)))(t)
	for range 2 {
		west.rotate(t, "root")
		west.rotate(t, "intermediate")
		awaitSettled(t, west)
		if err := errors.Join(west.stop(), os.RemoveAll(west.dir.Raft())); err != nil {
			t.Fatal(err)
		}
		got(Restore(RestoreOptions{Place: Place{DataDir: string(west.dir)}, Archive: bytes.NewReader(backup)}))(t)
		west = west.restarted(t)
		awaitSettled(t, west)
	}
	awaitSettled(t, west, west.admit(t, "west", "b", ""))
}

// The trust domain was created so many days ago that the region's CA, or the root as well, has expired before the first start.
func TestStartRecoversFromExpiredCAs(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	for name, days := range map[string]int{"the CA": 90, "the root too": 800} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			west, _ := initAt(t, time.Now().AddDate(0, 0, -days))
			awaitSettled(t, west, west.admit(t, "east", "a", ""))
			west.awaitAuditEntry(t, "CA of west ca-activate")
		})
	}
}
