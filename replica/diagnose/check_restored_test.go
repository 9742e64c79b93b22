package diagnose

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// adviceByProblem returns what check finds and advises, by code and subject.
func adviceByProblem(v *View) map[string]string {
	out := map[string]string{}
	for _, p := range v.check().GetProblems() {
		out[p.GetCode()+" "+p.GetSubject()] += p.GetFound() + "; " + p.GetAction()
	}
	return out
}

// neverAnswered leaves only the name of a region, as after a restore.
func (v *View) neverAnswered(region string) {
	v.KnownRegions = []string{"asia-east", "eu-central", "us-west"}
	*v.region(region) = RegionView{Name: region}
	v.Members = slices.DeleteFunc(v.Members, func(m MemberView) bool { return m.Replica.Region == region })
}

func TestCheckReportsDeletionsAndServicesOfADeletedOperator(t *testing.T) {
	const mal = "spiffe://acme.example/operator/mal"
	v := healthyView()
	v.About.Protocol = state.Protocol
	remove := func(kind catalog.ObjectKind, name, actor string, ago time.Duration) {
		v.Objects = append(v.Objects, &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Actor: actor, Deleted: true,
			Version: catalog.ObjectVersion{Generation: 2, HLC: v.Now.Add(-ago).UnixNano(), Region: "eu-central"}})
	}
	apply := func(cluster, actor string, ago time.Duration) {
		v.Audit = append(v.Audit, state.AuditEntry{Time: v.Now.Add(-ago), Actor: actor, Target: "cluster " + cluster, Detail: "apply-services: a"})
	}
	remove(catalog.KindOperator, "mal", "uid:0@a", 48*time.Hour)
	remove(catalog.KindOperator, "bob", mal, time.Hour)
	remove(catalog.KindPolicy, "shop/after", mal, time.Hour)
	remove(catalog.KindPolicy, "shop/yesterday", mal, 25*time.Hour)
	apply("yesterday", mal, 25*time.Hour)
	apply("after", mal, time.Hour)
	apply("other", "uid:0@a", time.Hour)
	found := adviceByProblem(v)
	for subject, want := range map[string]string{"operator/bob": "deleted it", "policy/shop/after": "deleted it", "cluster after": "applied services"} {
		if got := found["write-after-deletion "+subject]; !strings.Contains(got, want) || !strings.Contains(got, "ends a day after") {
			t.Errorf("%s: expected %q and when the warning ends, found %q", subject, want, got)
		}
	}
	if len(found) != 3 {
		t.Errorf("expected three problems, found %q", found)
	}
}

func TestPolicyIsNotUnusedWhileDataIsMissing(t *testing.T) {
	for name, setup := range map[string]func(*View){
		"a member has sent nothing": func(v *View) { v.neverAnswered("eu-central") },
		"the region was restored":   func(v *View) { v.About.ObjectsSuspect = true },
	} {
		v := healthyView()
		v.Objects = []*catalog.Object{object(catalog.KindPolicy, "shop/elsewhere", catalog.Policy{})}
		setup(v)
		if got := adviceByProblem(v)["policy-unused policy shop/elsewhere"]; got != "" {
			t.Errorf("%s: found %q", name, got)
		}
	}
}

func TestObjectsSuspectNamesTheAwaitedRegions(t *testing.T) {
	v := healthyView()
	v.About.ObjectsSuspect = true
	v.neverAnswered("eu-central")
	if got := adviceByProblem(v)["objects-suspect region us-west"]; !strings.Contains(got, "from eu-central;") || strings.Contains(got, "outdated") {
		t.Errorf("expected only the name of eu-central, found %q", got)
	}
	v.neverAnswered("asia-east")
	if got := adviceByProblem(v)["objects-suspect region us-west"]; !strings.Contains(got, "asia-east, eu-central") || !strings.Contains(got, "outdated") {
		t.Errorf("expected both names, and that the backup is in effect, found %q", got)
	}
}

func TestRemovedRegionIsNotAdvisedToRemoveOthers(t *testing.T) {
	v := healthyView()
	v.Conditions.Isolated = true
	v.region("eu-central").Authority = true
	v.region("eu-central").Link.RemovedEpoch = 1
	if got := adviceByProblem(v)["isolated region us-west"]; got == "" || strings.Contains(got, "takeover") || strings.Contains(got, "region delete") {
		t.Errorf("found %q", got)
	}
}

func TestStatusOfARegionThatHasNeverAnswered(t *testing.T) {
	v := healthyView()
	v.neverAnswered("eu-central")
	for region, want := range map[string]string{"eu-central": "silent", "asia-east": "reachable", "us-west": "reachable"} {
		if got := v.regionStatus(v.region(region)).GetReach(); got != want {
			t.Errorf("%s: expected %s, found %s", region, want, got)
		}
	}
}
