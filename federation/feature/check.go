package feature

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/internal/problem/plainerror"
)

// Snapshot is a feature's state at one moment. Its methods do no I/O and read no clock.
type Snapshot interface {
	Examine(*Facts) []Examination
}

// StatusWriter is a [Snapshot] that also has a part in "federator status".
type StatusWriter interface {
	WriteStatus(*Facts, *pb.StatusResponse)
}

// CheckErrorSource is a [Snapshot] that knows why health checks fail.
type CheckErrorSource interface {
	// CheckErrors returns the address and the quoted error of one failing endpoint of each set.
	CheckErrors() map[catalog.SetKey]string
}

// Facts are what the replica knew when the snapshots were taken. State that belongs to one feature is
// in that feature's [Snapshot].
type Facts struct {
	Now         time.Time
	TrustDomain string
	// Region, Cluster and Replica are the names of this replica.
	Region, Cluster, Replica string
	About                    state.About
	HasLeader                bool
	Conditions               *catalog.Conditions
	Services                 []*catalog.Service
	Objects                  []*catalog.Object // by key, with tombstones
	// Members are the regions of the federation, and Replicas are their replicas.
	Members  []string
	Replicas []*catalog.Replica
	// Regions are all that the replica has heard of, except the removed ones. Only those in the registry have more than a name.
	Regions    []*catalog.Region
	XDSClients []*pb.XDSClient
}

// Living returns the objects of one kind that are not deleted, by name.
func (f *Facts) Living(kind catalog.ObjectKind) (out []*catalog.Object) {
	for _, o := range f.Objects {
		if o.Kind == kind && !o.Deleted {
			out = append(out, o)
		}
	}
	return out
}

// Examination is the result of looking for the problems of one topic.
type Examination struct {
	Name string
	Area Area
	// Skipped is true if there was nothing to look at. Without problems, check then does not list the name.
	Skipped  bool
	Problems []Problem
}

// Note adds a problem that has neither a subject nor a scope of its own.
func (e *Examination) Note(severity string, code problem.Code, expected, found, action string) {
	e.Problems = append(e.Problems, Problem{Severity: severity, Code: code, Expected: expected, Found: found, Action: action})
}

// Area places an examination in the list of what was checked. Within an area, features keep their order.
type Area int

// The areas, in their order.
const (
	Other        Area = iota // at the end
	Networks                 // after the other regions
	Certificates             // before the trust list
	TrustDomains             // after the trust list and signatures
	Services                 // after services and their health
	Policies                 // after the Kubernetes cluster
	Changes                  // what moves traffic on purpose
	Schedules                // what will do so later
	Clients                  // after DNS
)

// The severities of problems, worst first.
const (
	Error   = "error"
	Warning = "warning"
	Info    = "info"
)

// MaxListed is how many names a problem lists.
const MaxListed = 5

// Problem is one finding of check; see [pb.Problem]. The severity, code and subject identify it across
// replicas. The action says what to do, with harmless causes before advice that loses data.
//
// The code comes from [problem.Declare], and needs a case in the tests of package diagnose.
type Problem struct {
	Code                    problem.Code
	Severity, Subject       string
	Expected, Found, Action string
	Since                   time.Time
	Affects                 Scope
}

// SameAs reports whether two problems say the same.
func (p Problem) SameAs(o Problem) bool {
	return p.Severity == o.Severity && p.Code == o.Code && p.Subject == o.Subject && p.Found == o.Found && p.Action == o.Action
}

// Proto converts a problem that the named examination found.
func (p Problem) Proto(check string) *pb.Problem {
	out := &pb.Problem{
		Severity: p.Severity, Code: p.Code.String(), Subject: p.Subject,
		Expected: p.Expected, Found: plainerror.Rewrite(p.Found), Action: p.Action, Since: Timestamp(p.Since), Check: check,
		Regions: p.Affects.Regions, Clusters: p.Affects.Clusters, Objects: p.Affects.Objects,
	}
	for _, name := range p.Affects.Services {
		out.Services = append(out.Services, name.String())
	}
	return out
}

// Timestamp converts a time to protobuf. The zero time becomes nil.
func Timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// Duration converts a duration to protobuf. Zero becomes nil.
func Duration(d time.Duration) *durationpb.Duration {
	if d == 0 {
		return nil
	}
	return durationpb.New(d)
}
