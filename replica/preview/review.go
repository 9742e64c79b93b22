package preview

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/mesh/strictmtls"
)

// Previewer asks the replicas, and answers for this one.
type Previewer struct {
	kindspb.UnimplementedPreviewsServer
	Surveyor    *strictmtls.Surveyor
	TrustDomain string
	// XDSClients asks all replicas of the region for their clients.
	XDSClients func(context.Context) []*pb.XDSServer
}

// Feature returns the service that the other replicas call.
func (p *Previewer) Feature() feature.Feature {
	return feature.Feature{Register: func(r grpc.ServiceRegistrar) { kindspb.RegisterPreviewsServer(r, p) }}
}

// Objects returns the part of "federator apply" and "delete". It is empty for a replica without reports of calls.
func (p *Previewer) Objects() objectapi.Feature {
	if p.Surveyor == nil || p.Surveyor.Load == nil {
		return objectapi.Feature{}
	}
	return objectapi.Feature{Review: p.Review}
}

// Review returns the preview of a dry run. Otherwise it refuses a policy for a namespace or the federation that would refuse
// recent calls, unless the request is forced.
func (p *Previewer) Review(ctx context.Context, plan objectapi.Plan) (*kindspb.Preview, error) {
	dryRun := plan.Request.GetDryRun()
	written, inClusters := &kindspb.JudgeRequest{}, &kindspb.JudgeRequest{Clusters: plan.Clusters}
	wide := false
	onlyDeletes := true
	for _, w := range plan.Writes {
		s := subjectOf(w, p.Surveyor.Catalog)
		if s.mtls || s.access || s.egress {
			written.Writes = append(written.Writes, w)
			wide = wide || s.wide
			onlyDeletes = onlyDeletes && len(w.GetSpec()) == 0
		}
	}
	for _, o := range plan.Objects {
		if _, refuses := clusterKinds[o.GetKind()]; refuses {
			inClusters.Writes = append(inClusters.Writes, o)
		}
	}
	switch {
	case len(inClusters.Writes) == 0 || !dryRun && plan.Request.GetForce():
		return nil, nil
	case plan.Clusters != nil:
		// Only the real deletion of a copy can be refused. kubectl makes no check.
		preview := p.ask(ctx, inClusters, p.judgeInClusters, kindspb.PreviewsClient.JudgeInClusters, dryRun)
		return verdictOf(preview, dryRun, !dryRun)
	case !dryRun && !wide:
		return nil, nil
	}
	var preview *kindspb.Preview
	if len(written.Writes) > 0 {
		// An outage must not keep anyone from deleting the policy that has caused it.
		preview = p.ask(ctx, written, p.judge, kindspb.PreviewsClient.Judge, !onlyDeletes)
	}
	if dryRun {
		preview = withKubectl(preview, p.ask(ctx, inClusters, p.judgeInClusters, kindspb.PreviewsClient.JudgeInClusters, false))
	}
	return verdictOf(preview, dryRun, wide)
}

// ask puts a question to every replica. With needsAllAnswers, a cluster that does not answer is an obstacle.
func (p *Previewer) ask(
	ctx context.Context,
	question *kindspb.JudgeRequest,
	here func(context.Context, *kindspb.JudgeRequest) (*kindspb.Preview, error),
	there func(kindspb.PreviewsClient, context.Context, *kindspb.JudgeRequest, ...grpc.CallOption) (*kindspb.Preview, error),
	needsAllAnswers bool,
) *kindspb.Preview {
	replies := strictmtls.AskAll(ctx, p.Surveyor,
		func(ctx context.Context) (*kindspb.Preview, error) { return here(ctx, question) },
		func(ctx context.Context, conn *grpc.ClientConn) (*kindspb.Preview, error) {
			return there(kindspb.NewPreviewsClient(conn), ctx, question)
		})
	return merge(replies, p.Surveyor.Members.Regions(), needsAllAnswers)
}

// withKubectl adds the calls that would be refused if the files replaced the Kubernetes objects of the same names. People preview
// such files here, and then apply them with kubectl. preview may be nil.
func withKubectl(preview, kubectl *kindspb.Preview) *kindspb.Preview {
	if len(kubectl.GetCalls()) == 0 {
		return preview
	}
	if preview == nil {
		preview = &kindspb.Preview{}
	}
	for _, c := range kubectl.GetCalls() {
		c.Condition = strings.TrimSuffix("if kubectl makes the change in the clusters that have the object; "+c.GetCondition(), "; ")
	}
	preview.Calls = append(preview.Calls, kubectl.GetCalls()...)
	condense(preview)
	return preview
}

// verdictOf returns the preview of a dry run, which may be nil. Otherwise it refuses a guarded change that has obstacles.
func verdictOf(merged *kindspb.Preview, dryRun, guarded bool) (*kindspb.Preview, error) {
	if merged == nil {
		return nil, nil
	}
	merged.NeedsForce = guarded && len(merged.Obstacles()) > 0
	switch {
	case dryRun:
		return merged, nil
	case merged.NeedsForce:
		return nil, apierror.Unmet("REFUSES_CALLS", "nothing was changed, because calls could fail:\n  %s\n"+
			"Allow or exempt these calls, or pass --force. With --dry-run, the command lists all of them, and what it cannot know",
			strings.Join(brief.Most(merged.Obstacles(), maxInError), "\n  "))
	}
	return nil, nil
}

// maxInError limits the lines of an error message.
const maxInError = 20

// subject says what a write can refuse.
type subject struct {
	mtls, access, egress bool
	// wide is true for a policy of a whole namespace or of the federation.
	wide bool
}

// subjectOf looks at the versions before and after a write.
func subjectOf(w *kindspb.Write, c *catalog.Catalog) (s subject) {
	specs := [][]byte{w.GetSpec()}
	if old := c.Object(catalog.ObjectKey{Kind: catalog.ObjectKind(w.GetKind()), Name: w.GetName()}); old != nil && !old.Deleted {
		specs = append(specs, old.Spec)
	}
	has := func(field string, wanted bool) bool {
		return slices.ContainsFunc(specs, func(spec []byte) bool {
			var fields map[string]json.RawMessage
			return json.Unmarshal(spec, &fields) == nil && (fields[field] != nil) == wanted
		})
	}
	switch w.GetKind() {
	case string(catalog.KindMTLS), string(catalog.KindClusterMTLS):
		return subject{mtls: true}
	case string(catalog.KindAccessPolicy):
		return subject{access: true, wide: has("targetRefs", false)}
	case egress.Kind.StoredAs():
		return subject{egress: true, wide: true}
	case defaults.NamespacePolicy.StoredAs(), defaults.FederationPolicy.StoredAs():
		return subject{mtls: has("mtls", true), access: has("access", true), egress: has("egress", true), wide: true}
	}
	return subject{}
}
