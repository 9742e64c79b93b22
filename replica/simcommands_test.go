package replica

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// simLedger records the operator commands that the replicas of a simulated federation have acknowledged. This file runs those
// commands, and siminvariants_test.go checks at the end that none was silently lost.
type simLedger struct {
	commands    int
	cures       int // how many problems were treated as check prescribes
	services    []addedService
	writes      []objectWrite
	removals    []regionRemoval
	revocations []keyRevocation
	// suspects are the compromised machines whose removal has failed.
	suspects []*simNode
	// uncertain has the objects with a write that was not acknowledged, and may still have been made.
	uncertain map[catalog.ObjectKey]bool
	// rewound has the endpoints that had failed when their region went back to older data.
	rewound []netip.Addr
	// copyPutBack is set once a region has gone back to an older data directory.
	copyPutBack bool
	// keepsBackups makes a restore use a backup from before a change of the keys or of the authority region.
	keepsBackups bool
	// keysChanged is set once a command has changed who trusts whom.
	keysChanged bool
	// mayOverrule lets a takeover undo a removal or revocation, if check reports that. See docs/operate/authority.md for when it does.
	mayOverrule bool
	// tookOver is set once a takeover was tried, which wins over a handover on the other side of a partition.
	tookOver bool
	// successors are the regions to which a handover may have begun.
	successors []*simRegion
	// leftOut has the regions that a command may have left out of a rollout, by its ID.
	leftOut map[string][]string
	// handover is the last acknowledged one. It is nil if a later command may have moved the authority again.
	handover *authorityMove
}

// receipt records which region acknowledged a command, and how often its data had been replaced with older data by then.
type receipt struct {
	region  *simRegion
	rewinds int
}

// stillBinding is false if the operator has since replaced the region's data with older data, which may lack the command.
func (r receipt) stillBinding() bool { return r.rewinds == r.region.rewinds }

type addedService struct {
	receipt
	name    catalog.ServiceName
	cluster *simCluster
}

type objectWrite struct {
	receipt
	object catalog.Object
	// replaced is the version that the writer's region had.
	replaced catalog.ObjectVersion
}

type regionRemoval struct {
	receipt
	removed *simRegion
}

type authorityMove struct {
	receipt
	to *simRegion
}

type keyRevocation struct {
	receipt
	chain [][]byte
}

// command runs an operator's command on a replica.
func (f *simFederation) command(n *simNode, what string, call func(context.Context, *operator.Server) error) (receipt, error) {
	f.t.Helper()
	ctx, cancel := commandContext()
	defer cancel()
	f.ledger.commands++
	err := call(ctx, n.operatorServer())
	if err != nil {
		f.logf("command at %s: %s FAILED: %.300v", n, what, err)
	} else {
		f.logf("command at %s: %s", n, what)
	}
	return receipt{n.home, n.home.rewinds}, err
}

func (f *simFederation) addService(n *simNode) error {
	name := catalog.ServiceName{Namespace: "shop", Name: fmt.Sprint("added-", f.ledger.commands)}
	document := fmt.Sprintf("services: [{name: %s, ports: [{port: 80}], endpoints: [{address: %s}]}]", name, n.home.address(250))
	acked, err := f.command(n, "apply "+name.String(), func(ctx context.Context, _ *operator.Server) error {
		_, err := n.objects().Apply(ctx, requests.Services(document))
		return err
	})
	if err == nil {
		f.ledger.services = append(f.ledger.services, addedService{acked, name, n.cluster})
	}
	return err
}

// writeObject runs a command that writes an object, and finds the resulting version in the replica's Raft state.
func (f *simFederation) writeObject(
	n *simNode, key catalog.ObjectKey, what string, call func(context.Context, *operator.Server) error,
) error {
	began := time.Now()
	acked, err := f.command(n, what+" "+key.String(), call)
	if err != nil {
		if time.Since(began) > time.Second { // it timed out, and was not simply refused
			f.ledger.noteUncertain(key)
		}
		return err
	}
	if leader := n.home.leader(); leader != nil && n.disk.hung.Load() != nil {
		n = leader // the replica has forwarded the command, and cannot apply it
	}
	var versions []catalog.Object
	n.region.Read(func(s *state.State) {
		for _, old := range s.History(key) {
			versions = append(versions, old.Object)
		}
		if current := s.Object(key); current != nil {
			versions = append(versions, *current)
		}
	})
	// The write is the newest version from this region. It replaced the newest version of the generation before.
	write := objectWrite{receipt: acked}
	for _, o := range versions {
		if o.Version.Region == n.home.name && o.Version.Compare(write.object.Version) > 0 {
			write.object = o
		}
	}
	for _, o := range versions {
		if o.Version.Generation+1 == write.object.Version.Generation && o.Version.Compare(write.replaced) > 0 {
			write.replaced = o.Version
		}
	}
	f.ledger.writes = append(f.ledger.writes, write)
	return nil
}

func (l *simLedger) noteUncertain(key catalog.ObjectKey) {
	if l.uncertain == nil {
		l.uncertain = map[catalog.ObjectKey]bool{}
	}
	l.uncertain[key] = true
}

func (f *simFederation) applyPolicy(n *simNode, service string) error {
	spec := fmt.Sprintf(`{"overprovisioningPercent": %d}`, 101+f.ledger.commands) // differs for every command
	return f.writeObject(n, catalog.ObjectKey{Kind: catalog.KindPolicy, Name: service}, "apply", func(ctx context.Context, _ *operator.Server) error {
		_, err := n.objects().Apply(ctx, requests.Policy(service, spec))
		return err
	})
}

func (f *simFederation) deletePolicy(n *simNode, service string) error {
	return f.writeObject(n, catalog.ObjectKey{Kind: catalog.KindPolicy, Name: service}, "delete", func(ctx context.Context, _ *operator.Server) error {
		_, err := n.objects().Delete(ctx, requests.Policy(service, ""))
		return err
	})
}

func (f *simFederation) evacuate(n *simNode, region string) error {
	return f.writeObject(n, catalog.ObjectKey{Kind: catalog.KindScopedEvacuation, Name: region}, "start",
		func(ctx context.Context, s *operator.Server) error {
			_, err := (&evacuation.Service{Store: s.Store}).Start(ctx, &evacuationpb.StartRequest{
				Scope: &evacuationpb.Scope{Region: region}, Percent: 100, Duration: durationpb.New(2 * time.Hour),
			})
			return err
		})
}

func (f *simFederation) stopEvacuation(n *simNode, region string) error {
	return f.writeObject(n, catalog.ObjectKey{Kind: catalog.KindScopedEvacuation, Name: region}, "stop",
		func(ctx context.Context, s *operator.Server) error {
			request := &evacuationpb.StopRequest{Scope: &evacuationpb.Scope{Region: region}}
			_, err := (&evacuation.Service{Store: s.Store}).Stop(ctx, request)
			return err
		})
}

// unreachable returns the regions that an operator at the replica would tell a rotation to skip.
func (n *simNode) unreachable() []string {
	return slices.DeleteFunc(n.members.Others(), func(region string) bool { return n.importer.Synced(region) })
}

func (f *simFederation) rotateGossipKey(n *simNode) error {
	without := n.unreachable()
	_, err := f.command(n, fmt.Sprint("keyring rotate --without ", without), func(ctx context.Context, s *operator.Server) error {
		_, err := s.RotateKeyring(ctx, &pb.RotateKeyringRequest{Without: without})
		return err
	})
	return err
}

// rotateCA rotates the root if region is empty, and else that region's CA.
func (f *simFederation) rotateCA(n *simNode, region string) error {
	request := &pb.ChangeCARequest{Action: "rotate", Level: "intermediate", Region: region, Without: n.unreachable()}
	if region == "" {
		request.Level = "root"
		f.discardCopiesOfAuthority(n)
	}
	f.ledger.keysChanged = true
	_, err := f.command(n, fmt.Sprint("ca rotate ", request.Level, " ", region, " --without ", request.Without),
		func(ctx context.Context, s *operator.Server) error {
			_, err := s.ChangeCA(ctx, request)
			return err
		})
	return err
}

// handOver begins a handover, and does not wait for its end.
func (f *simFederation) handOver(n *simNode, to *simRegion) error {
	former := n.certs.Plan().Authority
	acked, err := f.command(n, "ca handover "+to.name, func(ctx context.Context, s *operator.Server) error {
		_, err := s.ChangeCA(ctx, &pb.ChangeCARequest{Action: "handover", Region: to.name})
		return err
	})
	refused := err != nil && !strings.Contains(err.Error(), "must approve this change, and could not")
	if refused || former == to.name {
		return err
	}
	f.reach(handedOver)
	f.discardCopies(to) // they lack the root
	f.ledger.successors = append(f.ledger.successors, to)
	f.ledger.handover = nil
	if err == nil && !f.ledger.tookOver {
		f.ledger.handover = &authorityMove{acked, to}
	}
	return err
}

func (f *simFederation) takeOver(n *simNode) error { return f.takeOverWith(n, false) }

func (f *simFederation) takeOverWith(n *simNode, force bool) error {
	f.ledger.keysChanged = true
	f.ledger.tookOver = true
	f.ledger.handover = nil
	_, err := f.command(n, fmt.Sprint("ca takeover --force=", force), func(ctx context.Context, s *operator.Server) error {
		request := &pb.ChangeCARequest{Action: "takeover", DryRun: true, Force: force}
		plan, err := s.ChangeCA(ctx, request)
		if err != nil {
			return err
		}
		f.discardCopies(n.home)
		request.DryRun = false
		request.SpareKey = must.Get(identity.Unseal(plan.GetSealedSpare(), f.recoveryKey))
		_, err = s.ChangeCA(ctx, request)
		return err
	})
	return err
}

// takeOverOnBothSides separates three regions from each other, and activates the same spare root in two of them.
func (f *simFederation) takeOverOnBothSides(earlier, later *simNode) {
	f.ledger.mayOverrule = true
	f.split(allPackets, 1)
	f.split(allPackets, 2)
	f.wait(5 * time.Second)
	must.OK(f.t, f.takeOver(earlier))
	must.OK(f.t, f.takeOver(later))
	f.wait(2 * time.Second)
}

func (f *simFederation) deleteRegion(n *simNode, region *simRegion) error {
	return f.deleteRegionWith(n, region, true)
}

func (f *simFederation) deleteRegionWith(n *simNode, region *simRegion, force bool) error {
	f.ledger.keysChanged = true
	acked, err := f.command(n, fmt.Sprint("region delete ", region.name, " --force=", force), func(ctx context.Context, s *operator.Server) error {
		_, err := s.RemoveRegion(ctx, &pb.RemoveRegionRequest{Region: region.name, Force: force})
		return err
	})
	if err == nil {
		f.ledger.removals = append(f.ledger.removals, regionRemoval{f.authorityReceipt(n, acked), region})
	}
	return err
}

// authorityReceipt returns a receipt of the authority region, which stores removals and revocations wherever they were
// requested.
func (f *simFederation) authorityReceipt(n *simNode, acked receipt) receipt {
	for _, region := range f.regions {
		if region.name == n.members.Authority() {
			return receipt{region, region.rewinds}
		}
	}
	return acked
}

// revoke removes another replica of the region as compromised. That also replaces the region's CA and the root.
func (f *simFederation) revoke(n *simNode) error {
	i := slices.IndexFunc(n.home.running(), func(other *simNode) bool { return other != n })
	if i < 0 || len(n.home.nodes) < 3 {
		return os.ErrNotExist // the region has no replica to spare
	}
	stolen := n.home.running()[i]
	f.ledger.keysChanged = true
	n.home.hasTaintedBackup = f.ledger.keepsBackups
	f.discardCopies(n.home)
	f.discardCopiesOfAuthority(n)
	err := f.leaveCompromised(n, stolen)
	if err != nil {
		f.ledger.suspects = append(f.ledger.suspects, stolen)
	}
	return err
}

func (f *simFederation) leaveCompromised(n, stolen *simNode) error {
	chain := stolen.keys.Source.Chain()
	acked, err := f.command(n, "leave --compromised "+stolen.place.Name, func(ctx context.Context, s *operator.Server) error {
		_, err := s.Leave(ctx, &pb.LeaveRequest{Name: stolen.place.Name, Compromised: true})
		return err
	})
	if err == nil {
		f.ledger.revocations = append(f.ledger.revocations, keyRevocation{f.authorityReceipt(n, acked), chain})
		f.discard(stolen)
	}
	return err
}

// finishRevocations switches off a compromised machine whose removal has taken effect without an answer.
func (f *simFederation) finishRevocations() {
	for _, stolen := range f.ledger.suspects {
		leader := stolen.home.leader()
		if stolen.Replica == nil || leader == nil || leader == stolen {
			continue
		}
		if !slices.ContainsFunc(leader.members.Siblings(), func(r catalog.Replica) bool { return r.Name == stolen.place.Name }) {
			f.discard(stolen)
		}
	}
}

// discard switches a machine off permanently.
func (f *simFederation) discard(n *simNode) {
	f.kill(n)
	n.home.nodes = slices.DeleteFunc(slices.Clone(n.home.nodes), func(other *simNode) bool { return other == n })
}

func (f *simFederation) joinRegion(through *simNode) error {
	region := f.newRegion(1)
	_, err := f.command(through, "join "+region.name, func(context.Context, *operator.Server) error { return f.join(through, region) })
	return err
}

// deleteEmptyRegions gives up the joins that failed after their region had been registered. Check reports those as region-unknown.
func (f *simFederation) deleteEmptyRegions() {
	authority, err := f.authority()
	if err != nil {
		return
	}
	for _, region := range f.regions {
		if record := authority.region.Record(region.name); len(region.nodes) == 0 && !region.lost && record != nil && !record.Removed {
			_ = f.deleteRegion(authority, region)
		}
	}
}

// deleteUnregisteredRegions does what check advises for a region whose admission a takeover could not repeat.
func (f *simFederation) deleteUnregisteredRegions() {
	authority, err := f.authority()
	if err != nil || !f.ledger.mayOverrule {
		return
	}
	for _, region := range f.regions {
		if authority.region.Record(region.name) != nil {
			continue
		}
		for _, member := range f.members(authority) {
			if n := member.nodes[0]; (simReports{member: f.problems(n)}).has(member, "region-unregistered", region.name) {
				for _, orphan := range region.nodes {
					f.discard(orphan)
				}
				_ = f.deleteRegion(n, region)
			}
		}
	}
}

// deleteEstrangedRegions gives up the regions that cannot follow a new authority region. Check advises that for one whose new CA the
// authority cannot verify. The others have removed the authority region, and have also moved to an address that it does not know, or
// replaced the spare root with which it has taken over.
func (f *simFederation) deleteEstrangedRegions() {
	authority, err := f.authority()
	if err != nil || !f.ledger.tookOver && len(f.ledger.successors) == 0 {
		return
	}
	root := authority.certs.Plan().Root.Active().ID
	for _, region := range f.members(authority) {
		n := region.nodes[0]
		if region == authority.home || n.Replica == nil {
			continue
		}
		knowsRoot := slices.ContainsFunc(n.verifier.Roots(), func(c *x509.Certificate) bool { return identity.CertKeyID(c) == root }) ||
			n.certs.Plan().Spare.Active() != nil && n.certs.Plan().Spare.Active().ID == root
		hasLeft := f.hasRemoved(region, []*simRegion{authority.home}) && (region.rewinds > 0 || !knowsRoot)
		if authority.importer.Synced(region.name) || !hasLeft && !(simReports{region: f.problems(n)}).has(region, "trust-list", "") {
			continue
		}
		f.logf("%s is given up", region.name)
		for _, lost := range region.nodes {
			f.discard(lost)
		}
	}
}

// canBeRestored reports whether a backup of n would have the keys that a restore needs. During a root rotation it would not.
func (f *simFederation) canBeRestored(n *simNode) bool {
	plan := n.certs.Plan()
	_, holdsCA := n.keystore.Signer()
	if slices.Contains(f.ledger.successors, n.home) && !n.authority.HoldsRoot() {
		return false // the root may be on its way
	}
	return holdsCA && plan.Root.Settled() && n.region.About().Epoch > 0
}

// discardCopiesOfAuthority forgets the authority region's backup and disk copy, which a new root makes obsolete.
func (f *simFederation) discardCopiesOfAuthority(n *simNode) {
	f.discardCopies(f.authorityReceipt(n, receipt{region: n.home}).region)
}

// discardCopies forgets a region's disk copy, and its backup unless the plan is about old backups.
func (f *simFederation) discardCopies(region *simRegion) {
	region.diskCopy = nil
	if !f.ledger.keepsBackups {
		region.backup = nil
	}
}

func (f *simFederation) takeBackup(n *simNode) {
	if !f.canBeRestored(n) {
		return
	}
	file := must.Get(os.CreateTemp(f.dir, "backup"))
	defer file.Close()
	_, err := f.command(n, "backup", func(ctx context.Context, _ *operator.Server) error {
		head, err := n.backupHead([]string{f.recoveryKey.Recipient()})
		if err != nil {
			return err
		}
		must.Get(file.Write(head))
		return n.writeBackupState(ctx, file, head)
	})
	if err == nil {
		n.home.backup = &simCopy{path: file.Name(), of: n}
	}
}

// restore replaces all machines of a region with a new one, from the region's backup. It gets a new address, or that of a lost one.
func (f *simFederation) restore(region *simRegion, newAddress bool) {
	if region.backup == nil {
		return
	}
	former := region.nodes[0]
	for _, lost := range region.nodes {
		f.discard(lost)
	}
	n := f.newNode(region)
	if !newAddress {
		n.addr = former.addr
		n.place.PeerAddress = former.place.PeerAddress
		n.place.GossipAddress = former.place.GossipAddress
	}
	region.moved = region.moved || newAddress
	f.logf("command at %s: restore at %s", n, n.addr)
	archive := must.Get(os.Open(region.backup.path))
	defer archive.Close()
	must.Get(Restore(RestoreOptions{Place: n.place, Archive: archive, Key: f.recoveryKey.Secret()}))
	region.nodes = []*simNode{n}
	region.lostQuorum = false
	f.noteRewind(region)
	f.start(n)
}

// recoverRegion continues a region with one of its machines, and discards the others.
func (f *simFederation) recoverRegion(n *simNode) {
	f.kill(n)
	if _, err := RecoverRegionAnyway(n.place.DataDir); err != nil {
		f.logf("command at %s: region recover FAILED: %.150v", n, err)
		f.start(n)
		return
	}
	f.logf("command at %s: region recover", n)
	if len(n.home.nodes) > 1 || n.home.lostQuorum {
		f.noteRewind(n.home) // the machine may have been behind the others
	}
	n.home.lostQuorum = false
	for _, lost := range n.home.nodes {
		if lost != n {
			f.discard(lost)
		}
	}
	n.home.diskCopy = nil
	f.start(n)
}

// noteRewind records that an operator has replaced a region's data with older data, and so with older health.
func (f *simFederation) noteRewind(region *simRegion) {
	region.rewinds++
	for addr := range region.failed {
		f.ledger.rewound = append(f.ledger.rewound, addr)
	}
}
