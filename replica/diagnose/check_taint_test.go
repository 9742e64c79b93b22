package diagnose

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
)

// withWaitingRotation returns a setup in which a key rotation waits for w, and has one key in each of the phases. A tainted key
// is one that an operator has declared compromised. The authority region is asia-east.
func withWaitingRotation(w *pb.RotationWait, phases ...rotation.Phase) func(*View) {
	return func(v *View) {
		v.rotations().CA = &pb.CAStatusResponse{AuthorityRegion: "asia-east", Progress: &pb.RotationProgress{Waits: []*pb.RotationWait{w}}}
		for _, phase := range phases {
			v.rotations().CA.Keys = append(v.rotations().CA.Keys, &pb.CAKey{Level: w.GetLevel(), Of: w.GetOf(), Phase: string(phase)})
		}
	}
}

// waitFor says that a rotation waits for who in eu-central, or for that whole region if who is "". of is the region whose key is
// rotated, or "" for a key of the federation.
func waitFor(level rotation.Level, of, who string, why rotation.Why) *pb.RotationWait {
	return &pb.RotationWait{Level: string(level), Of: of, Region: "eu-central", Who: who, Why: string(why), Text: "the reason"}
}

func rotationProblems(v *View) []*pb.Problem {
	return feature.Visible(v.rotations().Examine(v.Facts()), noon)
}

// withRemovedRegion adds a root that has certified the removed region "gone" to a setup.
func withRemovedRegion(root rotation.Key, setup func(*View)) func(*View) {
	return func(v *View) {
		setup(v)
		root.RemovedRegions, root.Since = []string{"gone"}, v.Now
		v.rotations().Roots = []*rotation.Key{&root}
	}
}

var _ = registerCases(
	problemCase{
		name: "a removal waits for workloads",
		setup: withRemovedRegion(rotation.Key{Phase: rotation.Active}, func(v *View) {
			w := waitFor(rotation.Root, "", "workloads", rotation.Files)
			w.Until = timestamppb.New(v.Now)
			withWaitingRotation(w)(v)
		}),
		want:     []finding{{Severity: "warning", Code: "removed-region-trusted", Subject: "root 000000000000"}},
		wantText: "step 1 of 2",
	},
	problemCase{
		name:     "a removal is blocked by a pause",
		setup:    withRemovedRegion(rotation.Key{Phase: rotation.Active}, withWaitingRotation(waitFor(rotation.Root, "", "", rotation.Paused))),
		want:     []finding{{Severity: "error", Code: "removed-region-trusted", Subject: "root 000000000000"}},
		wantText: "federator ca resume",
	},
	problemCase{
		name: "the waits still name the removed region",
		setup: withRemovedRegion(rotation.Key{Phase: rotation.Active}, func(v *View) {
			v.region("eu-central").Record = &catalog.Region{Epoch: 1, Removed: true}
			withWaitingRotation(waitFor(rotation.Root, "", "", rotation.Unheard))(v)
		}),
		want:     []finding{{Severity: "info", Code: "removed-region-trusted", Subject: "root 000000000000"}},
		wantText: "it continues by itself",
	},
	problemCase{
		name:     "the root of a removed region has left the bundle",
		setup:    withRemovedRegion(rotation.Key{Phase: rotation.Old, Unbundled: true}, func(*View) {}),
		want:     []finding{{Severity: "info", Code: "removed-region-trusted", Subject: "root 000000000000"}},
		wantText: "step 2 of 2",
	},
	problemCase{
		name: "a taint waits for a stopped replica",
		setup: withWaitingRotation(waitFor(rotation.Intermediate, "us-west", "replica b", rotation.Unheard), rotation.Tainted,
			rotation.Published),
		want:     []finding{{Severity: "error", Code: "taint-waits", Subject: "region eu-central"}},
		wantText: "the stolen CA is still trusted, and its holder can act as any operator and as a replica of us-west\nsee what the rotation waits for: federator ca status; start it, or check the network. To stop waiting, run in the authority region asia-east: federator ca rotate intermediate --region us-west --without eu-central",
	},
	problemCase{
		name:     "a taint waits for the tainted region's key",
		setup:    withWaitingRotation(waitFor(rotation.Intermediate, "eu-central", "", rotation.Unheard), rotation.Tainted),
		want:     []finding{{Severity: "error", Code: "taint-waits", Subject: "region eu-central"}},
		wantText: "federator region delete eu-central",
	},
	problemCase{
		name:     "the root of a taint waits for workloads",
		setup:    withWaitingRotation(waitFor(rotation.Root, "", "workloads", rotation.Files), rotation.Tainted, rotation.Published),
		want:     []finding{{Severity: "warning", Code: "taint-waits", Subject: "the root"}},
		wantText: "federator ca rotate root --without-workloads",
	},
	problemCase{
		name:  "a tainted root has left the bundles",
		setup: withWaitingRotation(waitFor(rotation.Root, "", "workloads", rotation.Files), rotation.Tainted, rotation.Active),
	},
	problemCase{
		name:     "a rotation waits for the leader's clock",
		setup:    withWaitingRotation(waitFor(rotation.Root, "", "", rotation.Clock), rotation.Active),
		want:     []finding{{Severity: "warning", Code: "rotation-waits", Subject: "region asia-east"}},
		wantText: "NTP",
	},
	problemCase{
		name: "a tainted credential admitted a replica",
		setup: func(v *View) {
			v.rotations().Tainted.Replicas = []provenance.TaintedReplica{{Region: "eu-central", Name: "x"}}
		},
		want:     []finding{{Severity: "error", Code: "tainted-replica", Subject: "replica eu-central/x"}},
		wantText: "federator ca keep replica/eu-central/x. Only if it is not, run in region eu-central: federator leave x --compromised",
	},
	problemCase{
		name: "a deleted operator has created an ACME key",
		setup: func(v *View) {
			v.rotations().Tainted.Suspended = []provenance.Suspension{{Credential: "acme/shop/lego/01", Operator: "ada", Region: "eu-central"}}
		},
		want:     []finding{{Severity: "error", Code: "credential-suspended", Subject: "acme/shop/lego/01"}},
		wantText: "ca keep acme/shop/lego/01. Only if it is not, run in the key's cluster: federator ingress acme-key delete shop/lego",
	},
	problemCase{
		name: "a deleted operator has renewed another one",
		setup: func(v *View) {
			v.rotations().Tainted.Suspended = []provenance.Suspension{{Credential: "operator/bob", Operator: "ada", Region: "eu-central"}}
		},
		want:     []finding{{Severity: "error", Code: "credential-suspended", Subject: "operator/bob"}},
		wantText: "if so run federator operator create bob --role ROLE. Only if it is not, run federator operator delete bob",
	},
	problemCase{
		name: "a deleted operator has admitted a replica",
		setup: func(v *View) {
			v.rotations().Tainted.Suspended = []provenance.Suspension{{Credential: "replica/eu-central/x", Operator: "ada", Region: "eu-central"}}
		},
		want:     []finding{{Severity: "error", Code: "replica-unapproved", Subject: "replica/eu-central/x"}},
		wantText: "federator ca keep replica/eu-central/x. Only if it is not, run in region eu-central: federator leave x --compromised",
	},
	problemCase{
		name:     "tainted credentials made changes",
		setup:    func(v *View) { v.rotations().Tainted.Changes = 3 },
		want:     []finding{{Severity: "info", Code: "tainted-changes", Subject: "region us-west"}},
		wantText: "federator audit --tainted",
	},
)

// Advice about a rotation says that its command must run in the authority region, unless the user is already there.
func TestAdviceNamesAuthorityRegion(t *testing.T) {
	const inAuthorityRegion = "in the authority region asia-east: federator "
	const ofFederation, wholeRegion = "", ""
	// The arguments of waitFor are the kind of key, its region, who is awaited, and why.
	// In every setup the authority region is asia-east, and the user is elsewhere.
	for name, setup := range map[string]func(*View){
		"a silent replica": withWaitingRotation(waitFor(rotation.JWT, "us-west", "replica b", rotation.Unheard)),
		"the gossip key":   withWaitingRotation(waitFor(rotation.Gossip, ofFederation, wholeRegion, rotation.Unheard)),
		"an upstream CA":   withWaitingRotation(waitFor(rotation.Root, ofFederation, wholeRegion, rotation.Unsigned)),
		"a taint":          withWaitingRotation(waitFor(rotation.Root, ofFederation, "replica b", rotation.Unheard), rotation.Tainted),
	} {
		v := healthyView()
		setup(v)
		if found := rotationProblems(v); len(found) != 1 || !strings.Contains(found[0].Action, inAuthorityRegion) {
			t.Errorf("%s: expected a command for the authority region, found %v", name, found)
		}
		v.rotations().CA.AuthorityRegion = v.Self.Region
		if found := rotationProblems(v); len(found) != 1 || strings.Contains(found[0].Action, "authority region") {
			t.Errorf("%s: expected a command for this region, found %v", name, found)
		}
	}
}

// The root is tainted (compromised), and its replacement waits for workloads that still use it. Both problems must say how long
// a workload stays listed, and how to stop waiting. The latter advice ends when the rotation no longer waits.
func TestFindingsExplainWhatATaintMeansForWorkloads(t *testing.T) {
	const staysListed = "stays listed until its old certificate expires"
	const skipWorkloads = "in the authority region asia-east: federator ca rotate root --without-workloads"
	v := healthyView()
	// The rotation waits for the workloads' certificates to expire (Files). The old root is Tainted, and the new one Published. A root
	// belongs to no region (""). Affected lists the clients of the tainted key, which causes tainted-in-use.
	wait := waitFor(rotation.Root, "", "workloads", rotation.Files)
	withWaitingRotation(wait, rotation.Tainted, rotation.Published)(v)
	v.rotations().CA.Progress.Affected = []*pb.RotationWait{waitFor("", "", "workloads", rotation.UnderTaint)}
	actions := map[string]string{}
	for _, p := range rotationProblems(v) {
		actions[p.Code] = p.Action
	}
	for code, phrases := range map[string][]string{
		"taint-waits":    {staysListed, skipWorkloads},
		"tainted-in-use": {staysListed, skipWorkloads, "no endpoint or policy updates"},
	} {
		for _, phrase := range phrases {
			if !strings.Contains(actions[code], phrase) {
				t.Errorf("%s: expected %q, found %q", code, phrase, actions[code])
			}
		}
	}
	v.rotations().CA.Progress.Waits = nil
	if action := rotationProblems(v)[0].Action; strings.Contains(action, "ca rotate") {
		t.Errorf("expected no advice to rotate after the taint has finished, found %q", action)
	}
}

// The authority region cannot be removed, so another region must take over first.
func TestAdviceForLostAuthorityStartsWithTakeover(t *testing.T) {
	v := healthyView()
	lost := v.region("asia-east")
	lost.Authority = true
	lost.Reach = catalog.Out
	if found := v.CheckReach(); len(found) != 1 ||
		!strings.Contains(found[0].Action, "federator ca takeover --key-file RECOVERY-KEY, and then federator region delete asia-east") {
		t.Errorf("expected the advice to take over before removing the region, found %v", found)
	}
}
