package strictmtls

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/plaintextpb"
	"github.com/federator/federator/mesh/plaintext"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/signals/loadreport"
)

const (
	// DefaultWindow is how far a survey looks back for callers.
	DefaultWindow = 5 * time.Minute
	// MinWindow and MaxWindow bound that time.
	MinWindow, MaxWindow = plaintext.MinWindow, plaintext.Retention

	// maxListed limits the callers and the pods in an answer and in a report.
	maxListed = 20
)

// Surveyor asks the replicas, and answers for this one.
type Surveyor struct {
	plaintextpb.UnimplementedPlaintextServer
	Members *membership.Members
	Catalog *catalog.Catalog
	// Connect returns a connection to another replica, which stays open.
	Connect func(catalog.Replica) (*grpc.ClientConn, error)
	// Log has the reports of the sidecars of pods and of machines.
	Log *plaintext.Table
	// Load has the calls that the region's clients report. It may be nil.
	Load *loadreport.Store
	// Cluster is nil unless the replica serves the sidecars of pods.
	Cluster *Cluster
}

// Cluster is what a replica knows about the pods of its own cluster.
type Cluster struct {
	Directory sidecar.Directory
	// Namespace is that of federator's own pods.
	Namespace string
	// Describe asks the API server for a pod. It returns false if there is no such pod, or no answer.
	Describe func(context.Context, sidecar.PodName) (sidecar.PodDescription, bool)
}

// Directory returns nil unless the replica serves the sidecars of pods. s may be nil.
func (s *Surveyor) Directory() sidecar.Directory {
	if s == nil || s.Cluster == nil {
		return nil
	}
	return s.Cluster.Directory
}

// Feature returns the service that the other replicas call.
func (s *Surveyor) Feature() feature.Feature {
	return feature.Feature{
		Register: func(r grpc.ServiceRegistrar) { plaintextpb.RegisterPlaintextServer(r, s) },
	}
}

// reply is the answer of one replica, or why there is none.
type reply struct {
	replica catalog.Replica
	*plaintextpb.SurveyResponse
	err error
}

// AskAll asks all replicas of the federation at once: this one by calling own, and the others through their connections.
func AskAll[T any](
	ctx context.Context, s *Surveyor, own func(context.Context) (T, error), other func(context.Context, *grpc.ClientConn) (T, error),
) []membership.Reply[T] {
	isSelf := func(r catalog.Replica) bool {
		return r.Region == s.Members.Self.Region && r.Name == s.Members.Self.Name
	}
	connect := func(r catalog.Replica) (*grpc.ClientConn, error) {
		if isSelf(r) {
			return nil, nil
		}
		return s.Connect(r)
	}
	call := func(ctx context.Context, r catalog.Replica, conn *grpc.ClientConn) (T, error) {
		if isSelf(r) {
			return own(ctx)
		}
		return other(ctx, conn)
	}
	replicas := append([]catalog.Replica{s.Members.Self}, s.Members.All()...)
	return membership.AskEach(ctx, connect, membership.Distinct(replicas), call)
}

// askAll surveys all clusters. exported is the service in the federation's catalog, or nil.
func (s *Surveyor) askAll(ctx context.Context, exported *catalog.Service, r *plaintextpb.SurveyRequest) Report {
	own := func(ctx context.Context) (*plaintextpb.SurveyResponse, error) { return s.Survey(ctx, r) }
	other := func(ctx context.Context, conn *grpc.ClientConn) (*plaintextpb.SurveyResponse, error) {
		return plaintextpb.NewPlaintextClient(conn).Survey(ctx, r)
	}
	var replies []reply
	for _, one := range AskAll(ctx, s, own, other) {
		replies = append(replies, reply{one.Replica, one.Answer, one.Err})
	}
	report := newReport(replies, clustersWithSidecars(exported), r.GetWindow().AsDuration())
	if exported != nil && s.Load != nil {
		report.Gaps = append(report.Gaps, s.Load.UnknownEncryption(exported.Name)...)
	}
	return report
}

func clustersWithSidecars(s *catalog.Service) map[string]bool {
	clusters := map[string]bool{}
	for _, link := range serverport.Links(s) {
		for _, b := range link.Version.Backends {
			if b.Set.HasSidecars() {
				clusters[b.Set.Cluster] = true
			}
		}
	}
	return clusters
}
