package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/signals/health"
)

var codeReplicaUnchecked = problem.Declare("replica-unchecked", problem.Warning, "Replica was not checked",
	"Another replica of the region did not answer, or sent too many problems.",
	problem.Timeout)

const (
	// otherReplicasExamination is the name under which replicas that were not checked are listed.
	otherReplicasExamination = "results of the region's other replicas"
	// maxReportText limits each text of a problem that is sent to another replica, in bytes.
	maxReportText = 4 << 10
	// sizeMargin is the space in a message for everything but its problems, in bytes.
	sizeMargin = 32 << 10
)

// LocalReport returns this replica's problems in at most [MaxReport] bytes, for the replica on which a user runs check.
func (v *View) LocalReport() *pb.CheckResponse {
	out, _ := v.checkAll()
	for _, p := range out.Problems {
		for _, text := range []*string{&p.Subject, &p.Expected, &p.Found, &p.Action} {
			if len(*text) > maxReportText {
				*text = (*text)[:maxReportText] + "..."
			}
			*text = strings.ToValidUTF8(*text, "?") // gRPC would refuse the whole report
		}
	}
	out.Problems = limitSize(out.Problems, MaxReport, v.replicaSubject())
	return out
}

// limitSize cuts a sorted list of problems so that its message fits into limit bytes, and adds a problem that reports the cut.
func limitSize(problems []*pb.Problem, limit int, subject string) []*pb.Problem {
	size := sizeMargin
	for i, p := range problems {
		size += proto.Size(p)
		if size > limit {
			cut := feature.Problem{Severity: warning, Code: codeReplicaUnchecked, Subject: subject, Expected: "a complete list of problems",
				Found:  fmt.Sprintf("%d more problems did not fit into the answer", len(problems)-i),
				Action: "fix the problems that are listed, or run federator check on each replica"}
			kept := append(problems[:i:i], cut.Proto(otherReplicasExamination))
			slices.SortStableFunc(kept, health.CompareProblems)
			return kept
		}
	}
	return problems
}

// Examine merges this replica's problems with the reports of the region's other replicas, and adds the other inputs of health.
func (v *View) Examine(reports []Report) *health.Examination {
	own, unabridged := v.checkAll() // own is the shortened list for users, and unabridged has every problem
	out := &health.Examination{Check: merge(v.Self, own, reports), Traffic: v.Traffic, Clusters: map[string]string{}}
	out.Starting = v.startingServices()
	out.ReplicaCount = len(v.Members)
	for _, p := range unabridged {
		out.Unabridged = append(out.Unabridged, p.Proto("")) // without an examination's name
	}
	for _, r := range v.Regions {
		if !r.removed() {
			out.Regions = append(out.Regions, r.Name)
		}
	}
	for _, c := range v.Clusters {
		if slices.Contains(out.Regions, c.Region) {
			out.Clusters[c.Name] = c.Region
		}
	}
	return out
}

// merge adds the reports to own, the result of the replica self. A problem that several replicas report is listed once.
func merge(self catalog.Replica, own *pb.CheckResponse, reports []Report) *pb.CheckResponse {
	m := merger{out: own, index: map[problemKey][]*pb.Problem{}, replicas: 1}
	if len(reports) == 0 {
		return m.out
	}
	m.out.Checked = append(m.out.Checked, otherReplicasExamination)
	for _, p := range m.out.Problems {
		p.Replicas = []string{self.Name}
		m.index[keyOf(p)] = append(m.index[keyOf(p)], p)
	}
	names := m.addExaminations(reports)
	for _, r := range reports {
		if r.Err != nil {
			p := unchecked(r)
			p.Affects = feature.OfRegion(self.Region)
			m.out.Problems = append(m.out.Problems, p.Proto(otherReplicasExamination))
		} else {
			m.addProblems(r, names)
		}
	}
	// A new service is excused only by the replicas that its clients do not ask.
	m.out.Problems = slices.DeleteFunc(m.out.Problems, func(p *pb.Problem) bool {
		isExcused := p.GetSeverity() == info && problem.Has(p.GetCode(), problem.ServerFault)
		return isExcused && len(m.index[problemKey{severe, p.GetCode(), p.GetSubject()}]) > 0
	})
	for _, p := range m.out.Problems {
		slices.Sort(p.Replicas)
		if len(p.Replicas) == m.replicas {
			p.Replicas = nil // an empty list means that every checked replica has the problem
		}
	}
	slices.SortStableFunc(m.out.Problems, health.CompareProblems)
	m.out.Problems = limitSize(m.out.Problems, rpc.MaxMessage/2, "region "+self.Region)
	return m.out
}

// unchecked says why a replica sent no report.
func unchecked(r Report) feature.Problem {
	return feature.Problem{Severity: warning, Code: codeReplicaUnchecked, Subject: "replica " + r.Replica, Expected: "the results of its own checks",
		Found:  "not checked: " + status.Convert(r.Err).Message(),
		Action: "check whether it is running and its peer port is reachable over TCP; to see its problems meanwhile, run federator check on that replica"}
}

// problemKey identifies a problem across replicas, whose descriptions of it may differ.
type problemKey struct{ severity, code, subject string }

func keyOf(p *pb.Problem) problemKey { return problemKey{p.GetSeverity(), p.GetCode(), p.GetSubject()} }

// merger builds the result for a region.
type merger struct {
	out      *pb.CheckResponse
	index    map[problemKey][]*pb.Problem
	replicas int // how many were checked
}

// addExaminations lists the examinations that only other replicas ran, such as those of
// Kubernetes, with the names of these replicas. It returns the new name of each.
func (m *merger) addExaminations(reports []Report) map[string]string {
	var order []string
	ranOn := map[string][]string{}
	for _, r := range reports {
		for _, name := range r.Result.GetChecked() {
			if slices.Contains(m.out.Checked, name) {
				continue
			}
			if ranOn[name] == nil {
				order = append(order, name)
			}
			ranOn[name] = append(ranOn[name], r.Replica)
		}
	}
	names := map[string]string{}
	for _, name := range order {
		names[name] = name + " (on replica " + strings.Join(ranOn[name], ", ") + ")"
		m.out.Checked = append(m.out.Checked, names[name])
	}
	return names
}

// addProblems merges the problems of a report; names is the result of addExaminations. A problem that is already listed gets the
// replica's name, and also the replica's Found text if that is the listed text with more details appended.
func (m *merger) addProblems(r Report, names map[string]string) {
	m.replicas++
	named := "replica " + r.Replica
	reword := strings.NewReplacer("this replica ("+r.Replica+")", named, "this replica", named)
	for _, p := range r.Result.GetProblems() {
		known := m.index[keyOf(p)]
		if len(known) > 0 && known[0].Replicas[0] != r.Replica { // another replica has reported it first
			for _, k := range known {
				if len(p.Found) > len(k.Found) && strings.HasPrefix(p.Found, k.Found) {
					k.Found = reword.Replace(p.Found)
				}
				k.Replicas = lists.AppendNew(k.Replicas, r.Replica)
			}
			continue
		}
		p.Expected, p.Found, p.Action = reword.Replace(p.Expected), reword.Replace(p.Found), reword.Replace(p.Action)
		p.Replicas = []string{r.Replica}
		p.Check = cmp.Or(names[p.Check], p.Check)
		m.index[keyOf(p)] = append(known, p)
		m.out.Problems = append(m.out.Problems, p)
	}
}
