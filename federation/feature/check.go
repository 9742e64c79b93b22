package feature

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
)

// Snapshot is a feature's state at one moment. Its methods do no I/O and read no clock.
type Snapshot interface {
	// Examine returns all that it finds, in any order. The declarations of the problems decide what is shown.
	Examine(*Facts) []Problem
}

// Check is a [Snapshot] that reads its state only when it is examined, because status does not need it.
type Check func(*Facts) []Problem

// Examine implements [Snapshot].
func (c Check) Examine(f *Facts) []Problem { return c(f) }

// Snapshot returns the check, for [Feature.Snapshot].
func (c Check) Snapshot() Snapshot { return c }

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
