package replica

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// TestRestores requires the promise of a restore: at the end, every region has the newest version of each object that any
// surviving replica or restored backup held, and no revocation is undone.
//
// Each seed plays one to five regions with writes, deletions, joins, partitions, trust lists, copies of data directories, and
// restores of any regions from any of their backups.
//
//	FEDERATOR_SUITES=full FEDERATOR_SEED=17 go test ./replica -run TestRestores -seeds 1
func TestRestores(t *testing.T) {
	count := uint64(8)
	if suite.Full.Selected() {
		count = 1000
	}
	first := must.Get(strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64))
	for seed := first; seed < first+cmp.Or(*emergencySeeds, count); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			simulate(t, slices.Repeat([]int{1}, choose(random.Int(), 1, 2, 2, 2, 3, 3, 3, 4)), func(f *simFederation) {
				p := &restorePlay{
					simFederation: f,
					random:        random,
					founders:      len(f.regions),
					held:          map[*simRegion]heldObjects{},
					heldBy:        map[*simCopy]heldObjects{},
					backups:       map[*simRegion][]*simCopy{},
					grants:        map[string]bool{},
				}
				p.play()
				f.heal()
				f.awaitAgreement()
				p.requirePromise()
				if f.t.Failed() {
					f.t.FailNow() // spares a second wait for the agreement
				}
			})
		})
	}
}

// heldObjects has the newest version of each object that one disk has ever had.
type heldObjects map[catalog.ObjectKey]catalog.ObjectVersion

func (h heldObjects) add(key catalog.ObjectKey, version catalog.ObjectVersion) {
	if version.Compare(h[key]) > 0 {
		h[key] = version
	}
}

type restorePlay struct {
	*simFederation
	random *rand.Rand
	// founders is the number of regions at the start. Trust lists leave out the last of them, unless it is the only one.
	founders      int
	hasTrustLists bool
	held          map[*simRegion]heldObjects
	heldBy        map[*simCopy]heldObjects
	backups       map[*simRegion][]*simCopy
	grants        map[string]bool // of the admin
}

// requirePromise is the oracle.
func (p *restorePlay) requirePromise() {
	newest := heldObjects{}
	for _, held := range p.held {
		for key, version := range held {
			newest.add(key, version)
		}
	}
	for _, n := range p.running() {
		for key, want := range newest {
			if got := versionOf(n.catalog.Object(key)); got.Compare(want) < 0 {
				p.t.Errorf("%s has %s at version %v, and a survivor or a restored backup had %v", n, key, got, want)
			}
		}
		for grant := range p.grants {
			_, revoked := newest[catalog.ObjectKey{Kind: catalog.KindProvenance, Name: "revoked/operator/ann/" + grant}]
			admin := rpc.Peer{ID: identity.ID{Kind: identity.Operator, Name: simAdmin.Name}, Grant: grant}
			if revoked && n.provenance.CheckPeer(admin, "") == nil {
				p.t.Errorf("%s admits the revoked admin", n)
			}
		}
	}
}

// observe notes what operators have written and each region stores.
func (p *restorePlay) observe() {
	for _, n := range p.running() {
		if p.held[n.home] == nil {
			p.held[n.home] = heldObjects{}
		}
		n.region.Read(func(s *state.State) {
			for _, o := range s.Objects(catalog.KindPolicy, catalog.KindOperator, catalog.KindProvenance, catalog.KindRegionTrust) {
				p.held[n.home].add(o.ObjectKey, o.Version)
				if role := (catalog.Operator{}); o.ObjectKey == simAdmin && json.Unmarshal(o.Spec, &role) == nil {
					p.grants[role.Grant] = true
				}
			}
		})
	}
}

func (p *restorePlay) play() {
	p.ledger.keepsBackups = true
	p.hasTrustLists = p.founders > 2 && p.random.IntN(3) == 0
	must.OK(p.t, p.createAdmin(p.node(1, 1)))
	p.write()
	p.wait(1500 * time.Millisecond)
	for _, region := range p.regions {
		p.save(region)
	}
	steps := []func(){
		p.write, p.write, p.write, p.changeAdmin, p.changeAdmin, p.changeTrust, p.addRegion, p.addRegion, p.partition, p.partition, p.heal,
		p.writeAndSave, p.writeAndSave, func() { p.save(p.anyRegion()) }, p.putBack, p.restoreSome,
	}
	for range 6 + p.random.IntN(10) {
		choose(p.random.Int(), steps...)()
		p.wait(choose(p.random.Int(), 0, 100*time.Millisecond, 1200*time.Millisecond, 1200*time.Millisecond, 4*time.Second))
		p.observe()
	}
	p.restoreSome()
	p.wait(choose(p.random.Int(), 0, 3*time.Second, 15*time.Second))
	p.observe()
}

func (p *restorePlay) anyRegion() *simRegion { return choose(p.random.Int(), p.running()...).home }

func (p *restorePlay) write() { p.writeAt(p.anyRegion()) }

// writeAndSave makes it likely that a backup is the only copy of a write.
func (p *restorePlay) writeAndSave() {
	region := p.anyRegion()
	if p.random.IntN(2) == 0 {
		p.split(allPackets, region.number)
	}
	p.writeAt(region)
	p.save(region)
}

func (p *restorePlay) writeAt(region *simRegion) {
	n, name := region.nodes[0], choose(p.random.Int(), "shop/a", "shop/b", "shop/c", fmt.Sprint("shop/new-", p.ledger.commands))
	if p.random.IntN(3) == 0 {
		_ = p.deletePolicy(n, name)
	} else {
		_ = p.applyPolicy(n, name)
	}
	p.awaitSignature()
}

// awaitSignature is for seeds with trust lists. A region takes no unsigned write back from a region that it does not trust.
func (p *restorePlay) awaitSignature() {
	if p.hasTrustLists {
		p.wait(500 * time.Millisecond)
	}
}

// trusted returns the regions that are on every trust list.
func (p *restorePlay) trusted() []*simRegion {
	if p.hasTrustLists {
		return p.regions[:p.founders-1]
	}
	return slices.DeleteFunc(slices.Clone(p.regions), func(r *simRegion) bool { return len(r.nodes) == 0 })
}

func (p *restorePlay) changeAdmin() {
	n := choose(p.random.Int(), p.trusted()...).nodes[0]
	_ = choose(p.random.Int(), p.deleteAdmin, p.deleteAdmin, p.createAdmin)(n)
	p.awaitSignature()
}

func (p *restorePlay) changeTrust() {
	if !p.hasTrustLists {
		return
	}
	request := &pb.SetRegionTrustRequest{Force: true}
	for _, region := range p.trusted() {
		request.Regions = append(request.Regions, region.name)
	}
	_, _ = p.command(p.anyRegion().nodes[0], "region trust set", func(ctx context.Context, s *operator.Server) error {
		_, err := s.SetRegionTrust(ctx, request)
		return err
	})
	p.awaitSignature()
}

func (p *restorePlay) addRegion() {
	// A restored authority region that joins a region before it has found the others signs a trust list without those.
	if authority := p.regions[0]; len(p.regions) < 5 && authority.rewinds == 0 {
		_ = p.joinRegion(authority.nodes[0])
	}
}

func (p *restorePlay) partition() {
	a, b := p.anyRegion().number, p.anyRegion().number
	if a != b && p.random.IntN(2) == 0 {
		p.cut(allPackets, a, b)
		p.cut(allPackets, b, a)
		return
	}
	p.split(allPackets, a, b)
}

func (p *restorePlay) save(region *simRegion) {
	p.observe()
	backup, diskCopy := region.backup, region.diskCopy
	p.takeDiskCopy(region.nodes[0])
	p.takeBackup(region.nodes[0])
	if region.diskCopy != diskCopy {
		p.heldBy[region.diskCopy] = maps.Clone(p.held[region])
	}
	if region.backup != backup {
		p.heldBy[region.backup] = maps.Clone(p.held[region])
		p.backups[region] = append(p.backups[region], region.backup)
	}
}

func (p *restorePlay) putBack() {
	region := p.anyRegion()
	rewinds := region.rewinds
	p.putBackDiskCopy(region)
	if region.rewinds != rewinds {
		p.held[region] = maps.Clone(p.heldBy[region.diskCopy])
	}
}

// restoreSome loses some regions at once, and restores them in a random order.
func (p *restorePlay) restoreSome() {
	var lost []*simRegion
	share := 1 + p.random.IntN(3)
	for _, i := range p.random.Perm(len(p.regions)) {
		if region := p.regions[i]; len(p.backups[region]) > 0 && (len(lost) == 0 || p.random.IntN(share) == 0) {
			lost = append(lost, region)
		}
	}
	if p.random.IntN(2) == 0 { // they find each other first
		p.heal()
		p.split(allPackets, lists.Map(lost, func(r *simRegion) byte { return r.number })...)
	}
	for _, region := range lost {
		p.kill(region.nodes[0])
	}
	for _, region := range lost {
		backups := p.backups[region]
		region.backup = choose(p.random.Int(), backups[len(backups)-1], choose(p.random.Int(), backups...))
		p.held[region] = maps.Clone(p.heldBy[region.backup])
		p.restore(region, p.random.IntN(3) == 0)
		// An authority region that has forgotten an epoch issues it again, which looks like a copy that was put back.
		p.ledger.copyPutBack = p.ledger.copyPutBack || region.number == 1
		region.moved = true // so that the operator runs "region locate" if check advises it, also at the old address
		p.wait(choose(p.random.Int(), 0, 0, 2*time.Second, 12*time.Second))
		p.observe()
	}
}
