package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/peering/pb"
)

// The severities, worst first.
const (
	severe     = feature.Error
	warning    = feature.Warning
	info       = feature.Info
	maxPerCode = 20 // problems of one code that are listed one by one
	// maxCombined is the number of further problems whose scope the line after those names.
	maxCombined = 200
)

// problem is one finding of check; see [pb.Problem]. The severity, code and subject identify it across
// replicas. The action says what to do, with harmless causes before advice that loses data.
type problem struct {
	severity, code, subject string
	expected, found, action string
	since                   time.Time
	affects                 feature.Scope
}

// sameAs reports whether two problems say the same.
func (p problem) sameAs(o problem) bool {
	return p.severity == o.severity && p.code == o.code && p.subject == o.subject && p.found == o.found && p.action == o.action
}

// examination is a named function that looks for problems in one area.
type examination struct {
	name string
	run  func(*View) []problem
}

// examinations lists what check examines in the replica itself. Features bring their own; see [View.examine].
func (v *View) examinations() []examination {
	return []examination{
		{"readiness of the replicas", ofOwnRegion((*View).checkReady)},
		{"the region's Raft", ofOwnRegion((*View).checkRaft)},
		{"replicas and voters of the region", ofOwnRegion((*View).checkVoters)},
		{checksAddresses, ofOwnRegion((*View).checkReplicaAddresses)},
		{checksUDP, ofOwnRegion((*View).checkUDP)},
		{"disks and caches", ofOwnRegion((*View).checkDisks)},
		{"epoch and membership of the region", ofOwnRegion((*View).checkEpoch)},
		{"the registry of regions", (*View).checkUnregistered},
		{checksReach, (*View).checkReach},
		{checksStreams, (*View).checkStreams},
		{checksPeers, (*View).checkPeers},
		{checksClocks, (*View).checkClocks},
		{"builds and protocols", (*View).checkBuilds},
		{"certificates", ofOwnRegion((*View).checkCertificates)},
		{checksPods, ofOwnCluster((*View).checkPods)},
		{"key rotation", (*View).checkRotations},
		{"the trust list", ofOwnRegion((*View).checkTrust)},
		{"whom region " + v.Self.Region + " trusts: " + describeTrust(v.RegionTrust[v.Self.Region]), (*View).checkRegionTrust},
		{"object signatures", (*View).checkSignatures},
		{"other trust domains", (*View).checkTrustDomains},
		{"sealed secrets", ofOwnRegion((*View).checkSecrets)},
		{"sources of services", (*View).checkSources},
		{"sources on each replica", (*View).checkLocalSources},
		{"services and their endpoints", (*View).checkServices},
		{"health checks", ofOwnCluster((*View).checkProbes)},
		{checksTraffic, (*View).checkTraffic},
		{checksPanics, (*View).checkPanics},
		{"endpoint addresses", (*View).checkEndpointAddresses},
		{checksImports, ofOwnCluster((*View).checkImports)},
		{checksPermissions, ofOwnCluster((*View).checkPermissions)},
		{"export rules", (*View).checkExportRules},
		{"policies", (*View).checkPolicies},
		{checksRoutes, (*View).checkRoutes},
		{"evacuations", (*View).checkEvacuations},
		{checksDrills, (*View).checkDrills},
		{"drill gates", (*View).checkGates},
		{"scheduled drills", (*View).checkSchedules},
		{"lost and refused writes", (*View).checkWrites},
		{"supported limits", (*View).checkLimits},
		{"DNS", ofOwnRegion((*View).checkDNS)},
		{checksXDS, ofOwnRegion((*View).checkXDS)},
		{"services that require mTLS", (*View).checkMTLS},
	}
}

// ofOwnRegion and ofOwnCluster set the scope of an examination's problems, unless they have one.
func ofOwnRegion(run func(*View) []problem) func(*View) []problem {
	return func(v *View) []problem { return withScope(run(v), feature.OfRegion(v.Self.Region)) }
}

func ofOwnCluster(run func(*View) []problem) func(*View) []problem {
	return func(v *View) []problem { return withScope(run(v), feature.OfCluster(v.Self.Cluster)) }
}

func withScope(problems []problem, scope feature.Scope) []problem {
	for i := range problems {
		if problems[i].affects.IsZero() {
			problems[i].affects = scope
		}
	}
	return problems
}

// check runs all examinations and sorts the problems, worst first.
func (v *View) check() *pb.CheckResponse {
	out, _ := v.checkAll()
	return out
}

// checkAll also returns the problems without abridging them.
func (v *View) checkAll() (*pb.CheckResponse, []problem) {
	out := &pb.CheckResponse{}
	var found []problem
	finder := map[string]string{} // by code, and by code and subject
	for _, e := range v.examine() {
		if len(e.problems) > 0 || e.applies {
			out.Checked = append(out.Checked, e.name)
		}
		for _, p := range e.problems {
			found, finder[p.code+" "+p.subject] = append(found, p), e.name
			finder[p.code] = e.name // for the line that stands for those left out
		}
	}
	slices.SortStableFunc(found, func(a, b problem) int {
		return cmp.Or(cmp.Compare(severityRank(a.severity), severityRank(b.severity)), strings.Compare(a.code, b.code), strings.Compare(a.subject, b.subject))
	})
	for _, p := range abridged(found) {
		out.Problems = append(out.Problems, p.toProto(cmp.Or(finder[p.code+" "+p.subject], finder[p.code])))
	}
	return out, found
}

// toProto converts a problem that the named examination found.
func (p problem) toProto(check string) *pb.Problem {
	out := &pb.Problem{
		Severity: p.severity, Code: p.code, Subject: p.subject,
		Expected: p.expected, Found: p.found, Action: p.action, Since: timestampProto(p.since), Check: check,
		Regions: p.affects.Regions, Clusters: p.affects.Clusters, Objects: p.affects.Objects,
	}
	for _, name := range p.affects.Services {
		out.Services = append(out.Services, name.String())
	}
	return out
}

// severityRank orders severities, worst first.
func severityRank(severity string) int {
	return slices.Index([]string{severe, warning, info}, severity)
}

// abridged lists at most maxAlike problems of each code, so that they do not hide the other problems.
func abridged(found []problem) []problem {
	var out []problem
	for i := 0; i < len(found); {
		end := i
		for end < len(found) && found[end].code == found[i].code && found[end].severity == found[i].severity {
			end++
		}
		alike := found[i:end]
		out = append(out, alike[:min(len(alike), maxPerCode)]...)
		if rest := len(alike) - maxPerCode; rest > 0 {
			more := alike[maxPerCode]
			more.subject, more.found, more.since = fmt.Sprintf("%d more", rest), "the same problem in "+more.subject+" and others", time.Time{}
			more.affects = combinedScope(alike[maxPerCode:])
			out = append(out, more)
		}
		i = end
	}
	return out
}

// combinedScope returns the scope of the first of the problems that one line stands for.
func combinedScope(problems []problem) (all feature.Scope) {
	for _, p := range problems[:min(len(problems), maxCombined)] {
		all.Add(p.affects)
	}
	slices.SortFunc(all.Services, catalog.ServiceName.Compare)
	all.Services = slices.Compact(all.Services)
	for _, names := range []*[]string{&all.Regions, &all.Clusters, &all.Objects} {
		slices.Sort(*names)
		*names = slices.Compact(*names)
	}
	return all
}
