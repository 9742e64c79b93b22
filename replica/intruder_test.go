package replica

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/authorship"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds/bundle"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// These tests verify the threat model of TRUST.md. The intruder controls the only voter of south, so it has that region's keys and
// can run any Raft command there.

// awaitSigning waits until every agent knows that each of the agents' regions signs its objects.
func awaitSigning(t *testbed, all ...*agent) {
	t.Helper()
	await.True(t, waitTimeout, "every region is known to sign its objects", func() bool {
		for _, a := range all {
			for _, b := range all {
				if !a.catalog.Signs(b.info.Replica.Region) {
					return false
				}
			}
		}
		return true
	})
}

func (a *agent) storedObject(key catalog.ObjectKey) (o *catalog.Object) {
	a.region.Read(func(s *state.State) { o = s.Object(key) })
	return o
}

func policyKey(name string) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "shop/" + name}
}

func operatorKey(name string) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindOperator, Name: name}
}

const adminRole = `{"role":"admin"}`

// putObject writes an object in the agent's region, and waits until the others have adopted it. An empty spec deletes it.
func (a *agent) putObject(t *testbed, key catalog.ObjectKey, spec string, others ...*agent) {
	t.Helper()
	version := must.Get(state.Value[catalog.ObjectVersion](must.Get(a.region.Propose(timeoutContext(t, waitTimeout), a.region.Meta(),
		&state.PutObject{ObjectKey: key, Spec: json.RawMessage(spec), Deleted: spec == ""}))))
	for _, b := range others {
		await.True(t, waitTimeout, b.info.Replica.Region+" adopts "+key.String(), func() bool {
			o := b.storedObject(key)
			return o != nil && o.Version == version
		})
	}
}

// objectAttributedTo returns an object that claims to be written by a region, with a generation above any genuine one. An
// empty spec makes it a deletion.
func objectAttributedTo(region string, key catalog.ObjectKey, spec string) catalog.Object {
	return catalog.Object{
		ObjectKey: key,
		Spec:      json.RawMessage(spec),
		Deleted:   spec == "",
		Version:   catalog.ObjectVersion{Generation: 1 << 50, HLC: time.Now().UnixNano(), Region: region},
	}
}

// expectForgeryRejected publishes forged objects, and fails the test if the victim accepts one. A genuine write after them proves that the victim
// has processed them.
func (a *agent) expectForgeryRejected(t *testbed, victim *agent, objects ...catalog.Object) {
	t.Helper()
	must.Get(a.region.Propose(timeoutContext(t, waitTimeout), a.region.Meta(), &state.MergeObjects{Objects: objects}))
	a.putObject(t, policyKey("behind"), `{}`, victim)
	for _, o := range objects {
		for _, accepted := range []*catalog.Object{victim.catalog.Object(o.ObjectKey), victim.storedObject(o.ObjectKey)} {
			if accepted != nil && accepted.Version == o.Version {
				t.Errorf("%s in the name of %s was accepted in %s", o.ObjectKey, o.Version.Region, victim.info.Replica.Region)
			}
		}
	}
}

// callsAs signs a certificate for the named operator with this agent's CA, and uses it for an admin's call to the agent at.
func (a *agent) callsAs(t *testbed, name string, at *agent) error {
	t.Helper()
	ca, _ := a.keystore.Signer()
	source := must.Get(identity.NewSource())
	chain := must.Get(ca.SignOperator(identity.OperatorRequest{Name: name, PublicKey: source.Signer().Public()}, time.Now()))
	if err := source.Replace(chain); err != nil {
		t.Fatal(err)
	}
	config := identity.TLS{Source: source, Verifier: a.verifier, Now: time.Now}.Client(port.GRPC, identity.AllowReplica(a.info.TrustDomain))
	c := must.Get(grpc.NewClient("passthrough:///"+at.info.Replica.PeerAddress,
		grpc.WithTransportCredentials(credentials.NewTLS(config)), grpc.WithContextDialer(t.dial)))
	defer c.Close()
	_, err := pb.NewOperatorClient(c).CreateToken(timeoutContext(t, waitTimeout), &pb.CreateTokenRequest{})
	return err
}

// admitsWithoutToken asks a region to admit a replica that has no token.
func (a *agent) admitsWithoutToken(t *testbed, to *agent, name string) error {
	t.Helper()
	region, source := to.info.Replica.Region, must.Get(identity.NewSource())
	replica := to.info.Replica
	replica.Name, replica.DiskID, replica.PeerAddress, replica.GossipAddress = name, "d"+replica.DiskID[1:], freeAddress(t), freeAddress(t)
	_, err := a.federation(t, to).AdmitReplica(timeoutContext(t, waitTimeout), &pb.AdmitReplicaRequest{
		Csr:     must.Get(source.Request(identity.ReplicaID(a.info.TrustDomain, region, name), nil, nil)),
		Replica: enroll.ReplicaToWire(&replica), IssuingRegion: a.info.Replica.Region, TokenId: "none",
	})
	return err
}

func (a *agent) expectInvitationRefused(t *testbed, region string) {
	t.Helper()
	_, err := Join(timeoutContext(t, waitTimeout), JoinOptions{Place: newPlace(t, region, "y"), Token: a.joinToken(t)})
	if !errors.Is(err, enroll.ErrRestricted) {
		t.Errorf("a token of %s for %s: expected a refusal, found %v", a.info.Replica.Region, region, err)
	}
}

// trustOnly makes the agent's region trust no other regions than these.
func (a *agent) trustOnly(t *testbed, regions ...string) {
	t.Helper()
	must.Get(a.operatorServer().SetRegionTrust(timeoutContext(t, waitTimeout), &pb.SetRegionTrustRequest{Regions: regions, Force: true}))
	await.True(t, waitTimeout, "the list is in force", func() bool {
		trust, _ := a.catalog.RegionTrust(a.info.Replica.Region)
		return !trust.All
	})
}

func expectRefusal(t *testbed, err error, text string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("expected a refusal with %q, found %v", text, err)
	}
}

// An intruder controls the region south. Each step's name states what the intruder can or cannot do. The steps share one
// federation, and run in order. At first, all regions trust each other.
func TestIntruder(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east, south := west.admit(t, "east", "a", noServices), west.admit(t, "south", "a", noServices)
		awaitSigning(t, west, east, south)
		// putObject writes an object, or deletes it if the spec is "", and waits until the listed regions have stored it.
		east.putObject(t, operatorKey("ada"), adminRole, west, south)

		t.step("is-admin-where-trusted", func(t *testbed) {
			south.putObject(t, operatorKey("eve"), adminRole, west, east)
			await.Until(t, 2*waitTimeout, "its own operator, and another's", func() error {
				// south signs an operator's certificate with its own CA, and makes an admin's call to east with it.
				return errors.Join(south.callsAs(t, "eve", east), south.callsAs(t, "ada", east))
			})
		})
		t.step("joins-where-trusted", func(t *testbed) {
			if err := south.admitsWithoutToken(t, east, "x"); err != nil {
				t.Error(err)
			}
			east.awaitAuditEntry(t, "token none of south") // admitsWithoutToken sends the token ID "none"
		})
		t.step("reaches-no-root", func(t *testbed) {
			expectRefusal(t, south.callsAs(t, "ada", west), "has not named region south")
			expectRefusal(t, south.admitsWithoutToken(t, west, "x"), "has not named region south")
		})
		t.step("writes-in-no-other-name", func(t *testbed) {
			ballot := catalog.ObjectKey{Kind: catalog.KindBallot, Name: catalog.BallotName("d", "east")}
			for _, victim := range []*agent{west, east} {
				south.expectForgeryRejected(t, victim, objectAttributedTo("east", ballot, `{"drill":"d","region":"east","granted":true}`),
					objectAttributedTo("east", token.MachineKey("m"), `{}`))
			}
			west.awaitProblemText(t, "machine/m of east")
		})

		// From here on, west and east trust only each other. In between, east still trusts south, but is no way around the list of west.
		west.trustOnly(t, "east")
		await.Until(t, 2*waitTimeout, "east to know that it is named", func() error {
			return containsAll(fmt.Sprint(south.callsAs(t, "ada", east)), "has not named region south")
		})
		east.trustOnly(t, "west")

		t.step("joins-nowhere-else", func(t *testbed) {
			expectRefusal(t, south.admitsWithoutToken(t, west, "y"), "does not trust region south")
			_, err := south.federation(t, west).RegisterRegion(timeoutContext(t, waitTimeout),
				&pb.RegisterRegionRequest{Region: "mars", IssuingRegion: "south"})
			expectRefusal(t, err, "does not trust region south")
			south.expectInvitationRefused(t, "east")
			south.expectInvitationRefused(t, "mars")
			east.join(t, newPlace(t, "west", "z"))
		})
		t.step("is-admin-nowhere-else", func(t *testbed) {
			expectRefusal(t, south.callsAs(t, "ada", west), "does not trust region south")
			expectRefusal(t, east.callsAs(t, "eve", west), "has no role")
			await.True(t, waitTimeout, "what was adopted before is dropped", func() bool {
				return west.storedObject(operatorKey("eve")) == nil
			})
			south.expectForgeryRejected(t, west, objectAttributedTo("south", operatorKey("ada"), ""),
				objectAttributedTo("east", operatorKey("mallory"), adminRole))
			if err := east.callsAs(t, "ada", west); err != nil {
				t.Error(err)
			}
		})
		t.step("adds-no-trust-domain", func(t *testbed) {
			south.expectForgeryRejected(t, west,
				objectAttributedTo("south", catalog.ObjectKey{Kind: bundle.KindTrustDomain, Name: "evil.example"}, `{}`),
				objectAttributedTo("south", bundle.FetchedKey("partner.example", "south"), `{}`))
		})
		t.step("widens-no-trust", func(t *testbed) {
			list := catalog.ObjectKey{Kind: catalog.KindRegionTrust, Name: "west"}
			south.expectForgeryRejected(t, west, objectAttributedTo("south", list, ""))
			forged := objectAttributedTo("west", list, `{"all":true}`)
			forged.Version.Generation++
			south.expectForgeryRejected(t, west, forged)
			if west.catalog.Trusts("south") {
				t.Error("west trusts south")
			}
		})
		// The last two steps show what even an untrusted region can still do.
		t.step("steers-traffic", func(t *testbed) {
			south.putObject(t, policyKey("checkout"), `{"regionOrder":["south"]}`, west)
			if order := west.catalog.Conditions().Policies.Get("shop/checkout").RegionOrder; len(order) != 1 {
				t.Errorf("expected its policy in force, found %v", order)
			}
		})
		t.step("is-any-workload", func(t *testbed) {
			if err := verifyWithBundle(t, west, south.svid(t, "payments").GetChain()); err != nil {
				t.Error(err)
			}
		})
	})
}

// Removing east needs the agreement of both other regions. The intruder in south can force only its own region's vote.
func TestIntruderCannotRemoveRegion(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east, south := west.admit(t, "east", "a", noServices), west.admit(t, "south", "a", noServices)
		awaitSigning(t, west, east, south)
		remove := func(by *agent) error {
			_, err := by.authority.Remove(timeoutContext(t, waitTimeout), "east", "tester", "test", withForce)
			return err
		}
		// A region that is slow to start counts as silent until its heartbeats arrive.
		await.True(t, waitTimeout, "west has heartbeats from both", func() bool {
			silent, _ := west.gossip.Reach()
			return len(silent) == 2 && !silent["east"] && !silent["south"]
		})
		const refusal = "expected 2 of 2 other regions to agree that east is removed, found 1; it is still reachable from west"
		if err := remove(south); !strings.HasPrefix(status.Convert(err).Message(), refusal) {
			t.Errorf("expected a refusal that begins with %q, found %v", refusal, err)
		}
		west.trustOnly(t) // west now trusts no other region
		expectRefusal(t, remove(south), "does not trust region south")
		if west.region.Record("east").Removed {
			t.Fatal("east is removed")
		}
		// south's confirmation with force lasts an hour, so that of west completes the majority.
		await.Until(t, 2*waitTimeout, "a removal that both have confirmed", func() error { return remove(west) })
	})
}

// Removing a region needs a majority of the other regions. If too few of them are reachable to vote, it needs force.
func TestRemoveRegionWithUnreachableRegions(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		south := west.admit(t, "south", "a", noServices)
		north := west.admit(t, "north", "a", noServices)
		awaitSigning(t, west, east, south, north)
		remove := func(by *agent, region string, force bool) error {
			_, err := by.authority.Remove(timeoutContext(t, waitTimeout), region, "tester", "test", force)
			return err
		}
		_, _ = south.stop(), north.stop()
		await.Until(t, 2*waitTimeout, "west and east, two of three other regions, to agree without force",
			func() error { return remove(east, "north", withoutForce) })
		_ = east.stop()
		await.True(t, waitTimeout, "both are silent", func() bool { return west.reach.silent("east") && west.reach.silent("south") })
		expectRefusal(t, remove(west, "south", withoutForce), "east cannot be reached")
		await.Until(t, 2*waitTimeout, "a removal without the silent one", func() error { return remove(west, "south", withForce) })
	})
}

// A region signs its objects with its CA. The signatures stay valid after a routine rotation. After a taint, which declares the CA
// stolen, only the objects that the region signs again remain.
func TestSignatureOutlivesItsCAUntilATaint(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		awaitRotationsDone(t, west, east)
		awaitSigning(t, west, east)
		east.putObject(t, policyKey("genuine"), `{"regionOrder":["<east>"]}`, west)
		stolen, _ := east.keystore.Signer()
		// isAccepted reports whether west accepts the object when a third region forwards it
		isAccepted := func(o *catalog.Object) bool { return o != nil && west.catalog.Verdict("south", o) == catalog.Counts }
		// Verdict would accept a copy of the version in effect without looking at its signature.
		firstSignature := must.Get(authorship.Sign(objectAttributedTo("east", policyKey("unseen"), `{}`), stolen))
		west.rotate(t, "intermediate")
		awaitRotationsDone(t, west, east)
		if west.verifier.List().Lists(stolen.KeyID()) || !isAccepted(&firstSignature) {
			t.Fatal("expected the first CA to be gone, and its signature to stay valid")
		}

		// A thief signs in the name of east, and another region passes that on.
		forged := must.Get(authorship.Sign(objectAttributedTo("east", policyKey("forged"), `{}`), stolen))
		forgeries := []catalog.Object{forged}
		must.Get(west.region.Propose(timeoutContext(t, waitTimeout), west.region.Meta(), &state.MergeObjects{Objects: forgeries}))
		west.putObject(t, policyKey("behind"), `{}`, east) // once east has this later write, it has seen the forgeries
		east.awaitProblemText(t, "no record of writing them: policy/shop/forged")
		west.changeCA(t, &pb.ChangeCARequest{Action: "taint", Level: "intermediate", Region: "east"})
		awaitRotationsDone(t, west, east)
		await.True(t, waitTimeout, "the thief's policy is gone, and that of east is signed again", func() bool {
			if west.catalog.Object(policyKey("genuine")) == nil {
				t.Fatal("the policy of east was out of force meanwhile")
			}
			forgeryIsGone := west.storedObject(forged.ObjectKey) == nil && east.storedObject(forged.ObjectKey) == nil
			signedAgain := !isAccepted(&firstSignature) && west.certs.Signers().HaveSigned(west.storedObject(policyKey("genuine")))
			return forgeryIsGone && signedAgain
		})

		// The objects of a removed region stay valid, even for a region that joins later, until its CA is tainted.
		await.True(t, waitTimeout, "west holds all signatures of east", func() bool {
			var adopt []catalog.Object
			copies := west.members.ObjectsOf("east")
			// Adoptable returns the copies that west has yet to store in its Raft state.
			west.region.Read(func(s *state.State) { adopt, _ = s.Adoptable(copies, time.Now()) })
			return len(adopt) == 0
		})
		_ = east.stop()
		await.Until(t, 2*waitTimeout, "the removal", func() error {
			_, err := west.authority.Remove(t.Context(), "east", "tester", "test", withForce)
			return err
		})
		south := west.admit(t, "south", "a", noServices)
		await.True(t, waitTimeout, "a region that never met east has its policy",
			func() bool { return south.storedObject(policyKey("genuine")) != nil })
		west.changeCA(t, &pb.ChangeCARequest{Action: "taint", Level: "intermediate", Region: "east"})
		await.True(t, waitTimeout, "the taint of a removed region drops it", func() bool {
			return west.storedObject(policyKey("genuine")) == nil && south.storedObject(policyKey("genuine")) == nil &&
				south.catalog.Object(policyKey("genuine")) == nil
		})
	})
}

// After its backup, east stops trusting other regions and writes a policy. Once restored, it must get both changes back from west.
func TestRestoreRecoversObjectsAndRegionTrust(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, recovery := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		awaitSigning(t, west, east)
		backup := must.Get(os.ReadFile(east.backup(t, recovery.Recipient())))
		east.trustOnly(t) // the list of trusted regions is empty
		east.putObject(t, policyKey("later"), `{}`, west)
		_ = east.stop()

		p := newPlace(t, "east", "z")
		must.Get(Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: recovery.Secret()}))
		east = start(t, p, noServices)
		await.True(t, waitTimeout, "the restore has ended", func() bool {
			return west.catalog.Version("east").Epoch == 2 && !east.region.About().ObjectsSuspect // the restore has ended epoch 1
		})
		if east.storedObject(policyKey("later")) == nil || east.catalog.Trusts("west") {
			t.Errorf("expected the later policy, and that west is not trusted; found %v", east.storedObject(policyKey("later")))
		}
	})
}
