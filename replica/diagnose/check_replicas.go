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
	"github.com/federator/federator/signals/health"
)

var codeReplicaUnchecked = problem.Replicas.Declare("replica-unchecked", problem.Warning, "Replica was not checked",
	problem.Follows(problem.PausedReplica, problem.OfSubject("replica-dead")))

const (
	// maxReportText limits each text of a problem that is sent to another replica, in bytes.
	maxReportText = 4 << 10
	// sizeMargin is the space in a message for everything but its problems, in bytes.
	sizeMargin = 32 << 10
)

// LocalReport returns this replica's problems in at most [MaxReport] bytes, for the replica on which a user runs check.
func (v *View) LocalReport() *pb.CheckResponse {
	out := &pb.CheckResponse{Problems: health.Abridge(v.ownProblems()), Checked: problem.OfReplicas()}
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
			cut := feature.Problem{Code: codeReplicaUnchecked, Subject: subject, Expected: "a complete list of problems",
				Found:  fmt.Sprintf("%d more problems did not fit into the answer", len(problems)-i),
				Action: "fix the problems that are listed, or run federator check on each replica"}
			return append(problems[:i:i], cut.Proto())
		}
	}
	return problems
}

// problemKey identifies a problem across replicas, whose descriptions of it may differ.
type problemKey struct{ severity, code, subject string }

func keyOf(p *pb.Problem) problemKey { return problemKey{p.GetSeverity(), p.GetCode(), p.GetSubject()} }

// merger builds the problems of a region.
type merger struct {
	problems []*pb.Problem
	index    map[problemKey][]*pb.Problem
}

// merge adds the reports to the problems of the replica self. A problem that several replicas report is listed once.
func merge(self catalog.Replica, own []*pb.Problem, reports []Report) []*pb.Problem {
	m := merger{problems: own, index: map[problemKey][]*pb.Problem{}}
	for _, line := range health.Lines(own) {
		for _, p := range line {
			p.Replicas = []string{self.Name}
			m.index[keyOf(p)] = append(m.index[keyOf(p)], p)
		}
		if len(line) > 1 { // another replica with the same problems reports only their summary
			m.index[keyOf(health.Summarize(line))] = line
		}
	}
	checked := 1
	for _, r := range reports {
		if r.Err != nil {
			m.problems = append(m.problems, unchecked(r, self.Region).Proto())
			continue
		}
		checked++
		m.add(r)
	}
	for _, p := range m.problems {
		slices.Sort(p.Replicas)
		if len(p.Replicas) == checked {
			p.Replicas = nil // an empty list means that every checked replica has the problem
		}
	}
	// What is an error for one replica is not also information. For example, only some replicas know that a new service has callers.
	return slices.DeleteFunc(m.problems, func(p *pb.Problem) bool {
		return p.GetSeverity() == info && len(m.index[problemKey{severe, p.GetCode(), p.GetSubject()}]) > 0
	})
}

// unchecked says why a replica sent no report.
func unchecked(r Report, region string) feature.Problem {
	return feature.Problem{
		Code:     codeReplicaUnchecked,
		Subject:  "replica " + r.Replica,
		Affects:  feature.OfRegion(region),
		Expected: "the results of its own checks",
		Found:    "not checked: " + status.Convert(r.Err).Message(),
		Action: "check whether it is running and its peer port is reachable over TCP; " +
			"to see its problems meanwhile, run federator check on that replica",
	}
}

// add merges the problems of a report. A problem that is already listed gets the replica's name, and also the replica's Found
// text if that is the listed text with more details appended.
func (m *merger) add(r Report) {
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
		p.Check = string(cmp.Or(problem.Lookup(p.GetCode()).Topic, problem.Replicas)) // another release may have other topics
		m.index[keyOf(p)] = append(known, p)
		m.problems = append(m.problems, p)
	}
}
