package replica

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/acmepb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// awaitSuspended waits until check would list exactly these credentials.
func (a *agent) awaitSuspended(t *testbed, want ...string) {
	t.Helper()
	await.Until(t, waitTimeout, "the suspensions in "+a.info.Replica.Region, func() error {
		var found []string
		for _, s := range a.provenance.Findings().Suspended {
			found = append(found, string(s.Credential))
		}
		if !slices.Equal(slices.Sorted(slices.Values(found)), slices.Sorted(slices.Values(want))) {
			return fmt.Errorf("expected %v, found %v", want, found)
		}
		return nil
	})
}

func keep(t *testbed, by pb.OperatorClient, credentials ...string) []string {
	return must.Get(by.ChangeCA(t.Context(), &pb.ChangeCARequest{Action: "keep", Credentials: credentials})).GetPlan()
}

func deleteOperator(t *testbed, by pb.OperatorClient, name string) {
	must.Get(by.DeleteOperator(t.Context(), &pb.DeleteOperatorRequest{Name: name}))
}

// The regions never run together between the deletion of ada in west and her creations in east, which is a partition.
func TestSuspensionOfWhatADeletedOperatorHasCreated(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		ada := connectOperator(t, createOperator(t, west.localOperator(t), "ada"), east)
		earlier, earlierMachine := createOperator(t, ada, "earlier"), redeemMachine(t, ada, east)
		createOperator(t, west.localOperator(t), "bob")
		awaitExchange(t, west, east)

		_ = east.stop()
		deleteOperator(t, west.localOperator(t), "ada")
		carol := connectOperator(t, createOperator(t, west.localOperator(t), "carol"), west)
		for range 3 { // enough to outrank the renewal in east
			createOperator(t, carol, "bob")
			time.Sleep(time.Second)
		}
		_ = west.stop()

		east = east.restarted(t)
		time.Sleep(time.Second) // certificates are dated in whole seconds, and this one must be later than the start
		ada = connectOperator(t, createOperator(t, east.localOperator(t), "ada"), east)
		eve, stolenBob := createOperator(t, ada, "eve"), createOperator(t, ada, "bob")
		asEve := connectOperator(t, eve, east)
		machine, join := redeemMachine(t, asEve, east), newJoinToken(t, asEve)
		enrol(t, newJoinToken(t, asEve), "east", "x")
		unrelated := createOperator(t, east.localOperator(t), "unrelated")
		// Neither of these launders the creations, although the second deletion knows them all.
		keep(t, asEve, "operator/eve")
		deleteOperator(t, asEve, "ada")

		west = west.restarted(t)
		awaitExchange(t, west, east)
		time.Sleep(time.Minute) // the revokers have run
		everywhere := []string{"operator/eve", "operator/bob", "machine/" + machine.TokenID, "replica/east/x"}
		west.awaitSuspended(t, everywhere...)
		east.awaitSuspended(t, append(everywhere, "token/"+join.ID)...)
		for _, at := range []*agent{west, east} {
			expectRefusal(t, operatorAt(t, eve, at).call(t), "federator operator create eve --role ROLE")
			expectRefusal(t, operatorAt(t, stolenBob, at).call(t), "operator/bob is suspended")
			for _, valid := range []*identity.Source{earlier, unrelated} {
				must.OK(t, operatorAt(t, valid, at).call(t))
			}
		}
		for _, info := range must.Get(east.localOperator(t).ListTokens(t.Context(), &pb.ListTokensRequest{})).GetTokens() {
			if (info.GetState() == "suspended") != (info.GetId() == join.ID) {
				t.Errorf("expected only token %s to be listed as suspended, found %v", join.ID, info)
			}
		}
		for _, info := range must.Get(east.localOperator(t).ListMachineTokens(t.Context(), &pb.ListMachineTokensRequest{})).GetTokens() {
			if (info.GetState() == "suspended") != (info.GetId() == machine.TokenID) {
				t.Errorf("expected only token %s to be listed as suspended, found %v", machine.TokenID, info)
			}
		}
		must.Get(east.workloads.MachineSVID(t.Context(), earlierMachine))
		_, err := east.workloads.MachineSVID(t.Context(), machine)
		expectRefusal(t, err, "is suspended")
		_, err = Join(t.Context(), JoinOptions{Place: newPlace(t, "east", "y"), Token: join})
		expectRefusal(t, err, "federator ca keep token/"+join.ID)

		_, err = west.localOperator(t).ChangeCA(t.Context(), &pb.ChangeCARequest{Action: "keep", Credentials: []string{"operator/eve", "operator/bob"}})
		expectRefusal(t, err, "federator operator create bob --role ROLE")
		expectRefusal(t, operatorAt(t, stolenBob, west).call(t), "operator/bob is suspended")
		expectRefusal(t, operatorAt(t, eve, west).call(t), "operator/eve is suspended")

		if plan := keep(t, west.localOperator(t), "operator/eve", "replica/east/x"); !strings.Contains(plan[0], "ada, may still hold its key") {
			t.Errorf("expected a warning of who has the key, found %q", plan)
		}
		bob := createOperator(t, west.localOperator(t), "bob")
		east.awaitSuspended(t, "machine/"+machine.TokenID, "token/"+join.ID)
		connectOperator(t, eve, east)
		connectOperator(t, bob, east)
		expectRefusal(t, operatorAt(t, stolenBob, east).call(t), "created again")
		keep(t, east.localOperator(t), "machine/"+machine.TokenID, "token/"+join.ID)
		must.Get(east.workloads.MachineSVID(t.Context(), machine))
		enrol(t, join, "east", "y")
		west.awaitSuspended(t)
	})
}

func TestSuspensionSparesWhatTheDeletingRegionKnew(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		ada := connectOperator(t, createOperator(t, west.localOperator(t), "ada"), west)
		bob := createOperator(t, ada, "bob")
		viewer := must.Get(identity.NewSource())
		demotion := &pb.CreateOperatorRequest{Name: "ada", Role: string(catalog.RoleViewer)}
		demotion.Csr = must.Get(viewer.Request(identity.OperatorID("test.example", "ada"), nil, nil))
		must.OK(t, viewer.Replace(must.Get(ada.CreateOperator(t.Context(), demotion)).GetChain()))

		// Two days later the revoker has deleted the orphaned records.
		tracker := *west.provenance
		tracker.Now = func() time.Time { return time.Now().Add(48 * time.Hour) }
		time.Sleep(time.Second)
		must.OK(t, (&provenance.Revoker{Tracker: &tracker}).Reconcile(t.Context()))
		time.Sleep(time.Second)
		must.OK(t, operatorAt(t, bob, west).call(t))
		must.OK(t, operatorAt(t, viewer, west).call(t))
	})
}

// The port for updates is a real socket, so this test runs in real time.
func TestACMEKeysFailClosed(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		const zone = "app.example.com"
		var address string
		startEast := func(p Place) *agent {
			address = freeAddress(t)
			return startWith(t, p, Config{PublicDNS: publiczone.Config{Zone: zone, NameServers: []string{"ns.example.com"}, UpdateListen: []string{address}}})
		}
		create := func(conn *grpc.ClientConn, name string) (key *acmepb.Key) {
			await.Until(t, waitTimeout, "creating key "+name, func() (err error) {
				key, err = acmepb.NewKeysClient(conn).Create(t.Context(), &acmepb.KeyRequest{Namespace: "shop", Name: name})
				return err
			})
			return key
		}
		awaitAnswer := func(key *acmepb.Key, want int) {
			t.Helper()
			name := dns.Fqdn(key.GetTsigName())
			await.Until(t, waitTimeout, dns.RcodeToString[want]+" for "+name, func() error {
				update := new(dns.Msg).SetUpdate(zone + ".")
				update.RemoveName([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: "_acme-challenge.www." + zone + "."}}})
				client := dns.Client{Net: "tcp", TsigSecret: map[string]string{name: key.GetSecret()}}
				reply, _, err := client.Exchange(update.SetTsig(name, dns.HmacSHA256, 300, time.Now().Unix()), address)
				if reply == nil || reply.Rcode != want {
					return fmt.Errorf("found %v and %v", reply, err)
				}
				return nil
			})
		}

		west, recovery := initAt(t, time.Now())
		p := newPlace(t, "east", "a")
		west.join(t, p)
		east := startEast(p)
		kept, deleted := create(east.localConn(t), "kept"), create(east.localConn(t), "deleted")
		awaitAnswer(deleted, dns.RcodeSuccess)
		backup := must.Get(os.ReadFile(east.backup(t, recovery.Recipient())))
		must.Get(acmepb.NewKeysClient(east.localConn(t)).Delete(t.Context(), &acmepb.KeyRequest{Namespace: "shop", Name: "deleted"}))
		awaitExchange(t, west, east)
		_, _ = east.stop(), west.stop()

		p = newPlace(t, "east", "z")
		must.Get(Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: recovery.Secret()}))
		east = startEast(p)
		awaitAnswer(deleted, dns.RcodeRefused)
		west = west.restarted(t)
		awaitAnswer(kept, dns.RcodeSuccess)
		awaitAnswer(deleted, dns.RcodeNotAuth)
		awaitAnswer(create(east.localConn(t), "deleted"), dns.RcodeSuccess)
		awaitAnswer(deleted, dns.RcodeNotAuth)

		// West deletes ada without knowing of her key.
		ada := createOperator(t, east.localOperator(t), "ada")
		awaitExchange(t, west, east)
		_ = west.stop()
		var adas *acmepb.Key
		dialOnce(t, ada, east, func(conn *grpc.ClientConn) error {
			adas = create(conn, "adas")
			return nil
		})
		_ = east.stop()
		west = west.restarted(t)
		await.Until(t, waitTimeout, "the deletion of ada", func() error {
			_, err := west.localOperator(t).DeleteOperator(t.Context(), &pb.DeleteOperatorRequest{Name: "ada"})
			return err
		})
		_ = west.stop()
		east = startEast(p)
		awaitAnswer(kept, dns.RcodeRefused) // the disk may be a copy
		west = west.restarted(t)
		awaitAnswer(kept, dns.RcodeSuccess)
		awaitAnswer(adas, dns.RcodeRefused)
		suspended := east.provenance.Findings().Suspended
		if len(suspended) != 1 || !strings.HasPrefix(string(suspended[0].Credential), "acme/shop/adas/") {
			t.Fatalf("expected the key to be suspended, found %v", suspended)
		}
		keep(t, east.localOperator(t), string(suspended[0].Credential))
		awaitAnswer(adas, dns.RcodeSuccess)
	})
}
