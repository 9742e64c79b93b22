package preview

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/egress"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/feature/apierror"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/kinds/objectapi"
	"github.com/federator/federator/internal/policy/defaults"
	"github.com/federator/federator/internal/sidecar/strictmtls"
	"github.com/federator/federator/peering/pb"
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
	question := &kindspb.JudgeRequest{}
	wide := false
	onlyDeletes := true
	for _, w := range plan.Writes {
		s := subjectOf(w, p.Surveyor.Catalog)
		if s.mtls || s.access || s.egress {
			question.Writes = append(question.Writes, w)
			wide = wide || s.wide
			onlyDeletes = onlyDeletes && len(w.GetSpec()) == 0
		}
	}
	dryRun := plan.Request.GetDryRun()
	if len(question.Writes) == 0 || !dryRun && (!wide || plan.Request.GetForce()) {
		return nil, nil
	}
	replies := strictmtls.AskAll(ctx, p.Surveyor,
		func(ctx context.Context) (*kindspb.Preview, error) { return p.judge(ctx, question) },
		func(ctx context.Context, conn *grpc.ClientConn) (*kindspb.Preview, error) {
			return kindspb.NewPreviewsClient(conn).Judge(ctx, question)
		})
	// An outage must not keep anyone from deleting the policy that has caused it.
	merged := merge(replies, p.Surveyor.Members.Regions(), !onlyDeletes)
	merged.NeedsForce = wide && len(merged.Obstacles()) > 0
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
