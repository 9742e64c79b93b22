package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

const objectsWithCredentials = `
{apiVersion: federator.dev/v1alpha1, kind: StaticService, metadata: {name: web, namespace: shop}, spec: {
  ports: [{name: http, port: 80}], endpoints: [{address: 127.0.0.1}], check: {http: {path: /, headers: {x-key: s3cret}}}}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: web, namespace: shop}, spec: {
  parentRefs: [{group: "", kind: Service, name: web}],
  rules: [
    {matches: [{headers: [{name: x-key, value: s3cret}]}, {queryParams: [{name: key, value: s3cret}]}], backendRefs: [{name: web, port: 80}]},
    {filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-key, value: s3cret}]}}],
     backendRefs: [{name: web, port: 80}]}]}}
---
{apiVersion: federator.dev/v1alpha1, kind: TrafficPolicy, metadata: {name: web, namespace: shop}, spec: {
  targetRefs: [{kind: Service, name: web}], rateLimits: [{requests: 1, unit: Hour, header: {name: x-key, value: s3cret}}]}}
`

// Header values in objects may be credentials; here they are all "s3cret". An admin can read them. The operator vera, who has
// the viewer role, must see the objects (all named web) without those values.
func TestViewerCannotReadHeaderValues(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		admin := newSocketClient(t, a)
		admin.apply(objectsWithCredentials)
		source := must.Get(identity.NewSource())
		csr := must.Get(source.Request(identity.OperatorID("test.example", "vera"), nil, nil))
		created := must.Get(a.localOperator(t).CreateOperator(t.Context(), &pb.CreateOperatorRequest{Name: "vera", Role: "viewer", Csr: csr}))
		if err := source.Replace(created.GetChain()); err != nil {
			t.Fatal(err)
		}
		var vera *grpc.ClientConn
		dialOnce(t, source, a, func(conn *grpc.ClientConn) error {
			vera = conn
			_, err := pb.NewOperatorClient(conn).Version(t.Context(), &pb.VersionRequest{})
			return err
		})

		reads := map[string]func(*grpc.ClientConn) (proto.Message, error){
			"audit": func(c *grpc.ClientConn) (proto.Message, error) {
				return pb.NewOperatorClient(c).ListAudit(t.Context(), &pb.ListAuditRequest{})
			},
			"explain": func(c *grpc.ClientConn) (proto.Message, error) {
				return routespb.NewRoutesClient(c).Explain(t.Context(), &routespb.ExplainRequest{Resolve: &pb.ResolveRequest{Service: "shop/web"}})
			},
		}
		for _, kind := range []string{"StaticService", "HTTPRoute", "TrafficPolicy"} {
			reads["get "+kind] = func(c *grpc.ClientConn) (proto.Message, error) {
				return kindspb.NewObjectsClient(c).List(t.Context(), &kindspb.ListRequest{Kind: kind})
			}
		}
		for name, read := range reads {
			await.Until(t, waitTimeout, "an admin to read the value with "+name, func() error {
				return containsAll(prototext.Format(must.Get(read(admin.conn))), "s3cret")
			})
			if text := prototext.Format(must.Get(read(vera))); strings.Contains(text, "s3cret") || !strings.Contains(text, "web") {
				t.Errorf("%s: want the object web without s3cret, but the viewer got:\n%s", name, text)
			}
		}

		// Applying a viewer's copy must be refused, because it would replace the real values with placeholders.
		objects := must.Get(kindspb.NewObjectsClient(vera).List(t.Context(), &kindspb.ListRequest{Kind: "HTTPRoute"})).GetObjects()
		_, err := kindspb.NewObjectsClient(admin.conn).Apply(t.Context(), &kindspb.ChangeRequest{Objects: objects})
		expectRefusal(t, err, "which a viewer gets instead of the real one")
	})
}

// Pausing the key rotation takes two Raft writes: the audit entry ca-pause, and the changed rotation plan. A leader may fail between
// them, so the audit entry must come first, or a change could lack one.
func TestAuditEntryOfARotationPrecedesItsChange(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a, _ := initAt(t, time.Now())
		a.awaitAuditEntry(t, "ca-activate") // the last step of a new region
		await.Until(t, 2*waitTimeout, "a pause", func() error {
			_, err := a.localOperator(t).ChangeCA(t.Context(), &pb.ChangeCARequest{Action: "pause"})
			return err
		})
		var trail string
		a.region.Read(func(s *state.State) { trail = fmt.Sprint(s.Audit(0)) })
		// The pause is stored in the rotation plan, which is part of the lineage secret. The trail lists the oldest entry first.
		if _, after, _ := strings.Cut(trail, "ca-pause"); !strings.Contains(after, keystore.SecretLineage+" (generation") {
			t.Errorf("expected the plan to be written after its entry, found %s", trail)
		}
	})
}
