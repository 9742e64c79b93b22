package replica

import (
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// appliedHosts has the last byte of the one address of some services in the namespace "app", by name. 0 stands for a deletion.
type appliedHosts map[string]byte

func (f *simFederation) applyHosts(n *simNode, services appliedHosts) {
	f.t.Helper()
	ctx, cancel := commandContext()
	defer cancel()
	var document strings.Builder
	for name, host := range services {
		if host == 0 {
			must.Get(n.objects().Delete(ctx, requests.Object(kinds.StaticServiceKind().Name, "app/"+name, "")))
			continue
		}
		fmt.Fprintf(&document, "- {name: app/%s, ports: [{port: 53, protocol: UDP}], endpoints: [{address: %s}]}\n", name, n.home.address(host))
	}
	if document.Len() > 0 {
		must.Get(n.objects().Apply(ctx, requests.Services("services:\n"+document.String())))
	}
	f.wait(2 * time.Second)
}

func hostsAt(n *simNode, region *simRegion) appliedHosts {
	got := appliedHosts{}
	n.catalog.Records(region.name, catalog.RecordSet, func(r *catalog.Record) bool {
		if r.Set.Service.Namespace == "app" {
			got[r.Set.Service.Name] = r.Set.Endpoints[0].Address.As4()[3]
		}
		return true
	})
	return got
}

// requireHosts ends all faults, and requires the services of a region at every replica, and that check has nothing left to report.
func (f *simFederation) requireHosts(region *simRegion, want appliedHosts) {
	f.t.Helper()
	f.heal()
	f.awaitAgreement()
	f.wait(40 * time.Second)
	for _, n := range f.running() {
		if got := hostsAt(n, region); !maps.Equal(got, want) {
			f.t.Errorf("%s has the services %.300v, want %.300v", n, fmt.Sprint(got), fmt.Sprint(want))
		}
		for _, subject := range []string{"region " + region.name, "copy of region " + region.name} {
			if found := f.notTakenBack(n, subject); found != "" {
				f.t.Errorf("%s still reports: %s", n, found)
			}
		}
	}
}

func (f *simFederation) notTakenBack(n *simNode, subject string) string {
	for _, p := range f.problems(n) {
		if p.GetCode() == "services-not-taken-back" && p.GetSubject() == subject {
			return p.GetFound()
		}
	}
	return ""
}

func TestAppliedServicesSurvive(t *testing.T) {
	before := appliedHosts{"same": 100, "moved": 100, "gone": 100}
	changes := appliedHosts{"moved": 101, "gone": 0, "new": 101}
	after := appliedHosts{"same": 100, "moved": 101, "new": 101}
	// saveAndChange leaves a backup and a copy of the directory with the services before.
	saveAndChange := func(f *simFederation, n *simNode) {
		f.applyHosts(n, before)
		f.takeBackup(n)
		f.takeDiskCopy(n)
		f.applyHosts(n, changes)
	}
	run := func(name string, replicas []int, scenario func(*simFederation)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, replicas, scenario)
		})
	}

	run("a restore, in batches", []int{1, 1}, func(f *simFederation) {
		n, many := f.node(2, 1), appliedHosts{}
		saveAndChange(f, n)
		for i := range 600 {
			many[fmt.Sprint("s", i)] = 102
		}
		f.applyHosts(n, many)
		maps.Copy(many, after)
		f.restore(n.home, false)
		for other := f.node(1, 1); other.catalog.Version(n.home.name).Epoch == 1; {
			f.wait(50 * time.Millisecond)
		}
		if got := hostsAt(f.node(1, 1), n.home); !maps.Equal(got, many) {
			f.t.Errorf("the new epoch began with %d services, want the %d newest", len(got), len(many))
		}
	})
	run("a directory from a copy", []int{1, 1}, func(f *simFederation) {
		n := f.node(2, 1)
		saveAndChange(f, n)
		f.split(allPackets, 2)
		f.putBackDiskCopy(n.home)
		f.wait(3 * time.Second)
		f.applyHosts(n, appliedHosts{"same": 103})
		f.requireHosts(n.home, appliedHosts{"same": 103, "moved": 101, "new": 101})
	})
	for _, restarts := range []int{0, 2} {
		run(fmt.Sprintf("a directory from a copy passes its old version, and restarts %d times", restarts), []int{1, 1}, func(f *simFederation) {
			n := f.node(2, 1)
			saveAndChange(f, n)
			published := n.catalog.Version(n.home.name)
			f.split(allPackets, 2)
			f.putBackDiskCopy(n.home)
			f.wait(3 * time.Second)
			host := byte(103)
			for ; n.catalog.Version(n.home.name).Compare(published) <= 0; host++ {
				f.applyHosts(n, appliedHosts{"same": host})
			}
			for range restarts {
				f.restart(n)
				f.wait(3 * time.Second)
			}
			f.requireHosts(n.home, appliedHosts{"same": host - 1, "moved": 101, "new": 101})
		})
	}
	run("a recovery on a voter that was behind", []int{1, 3}, func(f *simFederation) {
		behind := f.node(2, 3)
		f.applyHosts(f.node(2, 1), before)
		f.kill(behind)
		f.wait(5 * time.Second)
		f.applyHosts(f.node(2, 1), changes)
		f.recoverRegion(behind)
		f.requireHosts(behind.home, after)
	})
	run("a copy that is older than the backup", []int{1, 1}, func(f *simFederation) {
		n := f.node(2, 1)
		f.applyHosts(n, before)
		f.kill(f.node(1, 1)) // the end of a short partition would still deliver the changes
		f.applyHosts(n, changes)
		f.takeBackup(n)
		f.restore(n.home, false)
		f.requireHosts(n.home, after)
	})
	run("the newest copy is cut off", []int{1, 1, 1}, func(f *simFederation) {
		n, stale, newest := f.node(1, 1), f.node(2, 1), f.node(3, 1)
		saveAndChange(f, n)
		f.kill(stale)
		f.applyHosts(n, appliedHosts{"moved": 102, "new": 0, "newer": 102, "edited": 102, "same": 102, "unwanted": 102})
		ctx, cancel := commandContext()
		defer cancel()
		late := catalog.EndpointSet{
			SetKey: catalog.SetKey{Cluster: "late", Service: catalog.ServiceName{Namespace: "app", Name: "late"}}, Source: catalog.SourceAPI,
			Ports:     []catalog.Port{{Protocol: catalog.UDP, Number: 53}},
			Endpoints: []catalog.Endpoint{{ID: "a", Address: netip.MustParseAddr("10.0.1.102"), Weight: 1}},
		}
		policy := catalog.ObjectKey{Kind: catalog.KindClusterPolicy, Name: "late/app/late"}
		must.OK(f.t, n.authority.ClaimCluster(ctx, "late"))
		must.OK(f.t, n.region.Write(ctx, &state.AddCluster{Cluster: "late"}))
		must.OK(f.t, n.region.Write(ctx, &state.PutObject{ObjectKey: policy, Spec: []byte("{}")}))
		must.OK(f.t, n.region.Write(ctx, &state.PutSets{Cluster: "late", Source: late.Source, Upserts: []catalog.EndpointSet{late}}))
		f.wait(2 * time.Second)
		f.split(allPackets, 3)
		f.restore(n.home, false)
		f.start(stale)
		f.wait(50 * time.Second)
		n = f.node(1, 1)
		if found := f.notTakenBack(n, "region r1"); !strings.HasSuffix(found, ": r3") {
			f.t.Errorf("check does not name the region that has not answered: %q", found)
		}
		f.applyHosts(n, appliedHosts{"edited": 103, "same": 0, "unwanted": 103})
		f.applyHosts(n, appliedHosts{"unwanted": 0})

		// The region with the newest copy gets the new epoch before it is asked, and both sides restart.
		f.kill(n)
		snapshot, _ := stale.catalog.Snapshot("r1")
		newest.superseded.Keep(snapshot)
		must.OK(f.t, newest.tee.Reset(snapshot))
		f.wait(40 * time.Second)
		f.kill(newest)
		f.start(newest)
		if found := f.notTakenBack(newest, "copy of region r1"); !strings.Contains(found, "app/newer") {
			f.t.Errorf("check does not name the services that were not taken back: %q", found)
		}
		f.requireHosts(n.home, appliedHosts{"moved": 102, "newer": 102, "late": 102, "edited": 103})
		if o := newest.catalog.Object(policy); o == nil || o.Deleted || len(backendsOf(newest, late.Service)) == 0 {
			f.t.Errorf("the cluster that joined after the backup has lost its service, or its policy: %v", o)
		}
		if found := f.notTakenBack(n, "services of region r1"); !strings.Contains(found, "app/edited") {
			f.t.Errorf("check does not name the service that both sides have changed: %q", found)
		}
	})
	run("a region that is not trusted", []int{1, 1}, func(f *simFederation) {
		n := f.node(1, 1)
		ctx, cancel := commandContext()
		defer cancel()
		must.Get(n.operatorServer().SetRegionTrust(ctx, &pb.SetRegionTrustRequest{Regions: []string{"r1"}, Force: true}))
		saveAndChange(f, n)
		f.restore(n.home, false)
		f.wait(time.Minute)
		if got := hostsAt(f.node(1, 1), n.home); !maps.Equal(got, before) || f.notTakenBack(f.node(2, 1), "copy of region r1") == "" {
			f.t.Errorf("got the services %v, want those of the backup, and a report in the other region", got)
		}
	})
}
