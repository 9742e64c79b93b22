//go:build e2e && linux

package kube_test

import (
	"fmt"
	"strings"
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

func refusalIsAnEvent(t *testing.T, s *site, svid string) {
	conn, err := grpc.NewClient(strings.Replace(s.replica.Peer, ":7443", ":7444", 1), grpc.WithTransportCredentials(credentials.NewTLS(xdsserver.Showing(svid))))
	must.OK(t, err)
	defer conn.Close()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(t.Context(), grpc.WaitForReady(true))
	must.OK(t, err)
	tries := 0
	must.OK(t, await.Poll(t.Context(), late, func() error { // a replica that has yet to read its cluster writes nothing there
		tries++
		request := &discoveryv3.DiscoveryRequest{TypeUrl: "type.googleapis.com/envoy.config.listener.v3.Listener", ResourceNames: []string{fmt.Sprint("server/0.0.0.0:", tries)}}
		must.OK(t, stream.Send(request))
		response, err := stream.Recv()
		must.OK(t, err)
		request.ResponseNonce, request.ErrorDetail = response.GetNonce(), &status.Status{Message: "unknown filter"}
		must.OK(t, stream.Send(request))
		events, err := s.Clients.Core.CoreV1().Events("shop").List(t.Context(), metav1.ListOptions{FieldSelector: "reason=XDSRefused,involvedObject.name=web"})
		if err == nil && (len(events.Items) == 0 || !strings.Contains(events.Items[0].Message, "unknown filter")) {
			err = fmt.Errorf("found %v", events.Items)
		}
		return err
	}))
}

func meshNeedsPodCertificates(t *testing.T, s *site) {
	s.kubectl("-n", "shop", "create", "deployment", "web", "--image", "none", "--replicas", "0")
	s.fleet.Run("mesh", "web", "-n", "shop", "--apply", "--context", s.Name, "--kubeconfig", s.Kubeconfig).Fails(t, 1, "federator svid fetch")
	if found := s.kubectl("-n", "shop", "get", "deployment", "web", "-o", "jsonpath={.metadata.generation}"); found != "1" {
		t.Errorf("expected the Deployment as it was, found generation %s", found)
	}
}
