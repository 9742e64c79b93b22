//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// podOfTheManual runs the pod of docs/mesh/identities.md, with the gRPC server and client of
// docs/clients/grpc.md in it.
func podOfTheManual(t *testing.T) {
	f := need(t)
	s, c := newShop(t, f, "identity"), f.cluster("eu-central")
	s.apply(c, fmt.Sprintf(`{apiVersion: v1, kind: ConfigMap, metadata: {name: federator-xds}, data: {GRPC_XDS_BOOTSTRAP_CONFIG: %q}}`, s.command(c, "xds", "bootstrap")))
	s.apply(c, `{apiVersion: v1, kind: Service, metadata: {name: checkout}, spec: {selector: {app: grpc}, ports: [{port: 80, targetPort: 9000}]}}`)
	s.apply(c, `{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: {name: checkout, annotations: {federator.dev/identities: checkout}}}`)
	s.startPod(c, example("serve", ":9000"), example("call", "xds:///checkout."+s.namespace))
	s.command(c, "mtls", "require", s.namespace+"/checkout", "--allow", s.namespace+"/checkout")
	defer s.command(c, "mtls", "delete", s.namespace+"/checkout")
	s.callsGoTo(c, s.certified(c))
}

// command runs federator for a cluster until it succeeds.
func (s *shop) command(c *cluster, args ...string) (out string) {
	s.Helper()
	s.until(c, strings.Join(args, " "), func(ctx context.Context) (err error) {
		out, err = s.federator(ctx, append(args, "--context", c.context)...)
		return err
	})
	return out
}

func example(role, argument string) string {
	return fmt.Sprintf("{name: %s, args: [%[1]s, %q], image: %q, envFrom: [{configMapRef: {name: federator-xds}}], volumeMounts: [{name: svid, mountPath: /run/svid, readOnly: true}]}",
		role, argument, controlplane.ExampleImage)
}

// startPod starts the pod of the manual with other containers.
func (s *shop) startPod(c *cluster, containers ...string) {
	s.Helper()
	s.apply(c, s.command(c, "svid", "trust"))
	s.apply(c, `{apiVersion: v1, kind: ServiceAccount, metadata: {name: checkout}}`)
	page, err := os.ReadFile(root + "/docs/mesh/identities.md")
	must.OK(s.T, err)
	_, rest, _ := strings.Cut(string(page), "```yaml\napiVersion: v1\nkind: Pod\n")
	pod, _, found := strings.Cut(rest, "  containers:\n")
	if !found {
		s.Fatal("docs/mesh/identities.md has no pod")
	}
	s.apply(c, "apiVersion: v1\nkind: Pod\n"+strings.Replace(pod, "namespace: shop", "labels: {app: grpc}", 1)+"  containers: ["+strings.Join(containers, ", ")+"]")
}

func (s *shop) spiffeID() string {
	return "spiffe://" + trustDomain + "/ns/" + s.namespace + "/sa/checkout"
}

// certified waits until the pod has its certificate, and returns its address.
func (s *shop) certified(c *cluster) (address string) {
	s.Helper()
	// A first try may take the 30 s that the command gives it, and is repeated after pauses.
	eventually(s.T, 3*time.Minute, "the pod in "+c.name+" to run, which begins with its certificate", func(ctx context.Context) error {
		p, err := c.Core.CoreV1().Pods(s.namespace).Get(ctx, "checkout", metav1.GetOptions{})
		if err != nil {
			return err
		}
		address = p.Status.PodIP
		if len(p.Status.ContainerStatuses) == 0 || !p.Status.ContainerStatuses[0].Ready {
			return fmt.Errorf("found it %s, %+v", p.Status.Phase, p.Status.InitContainerStatuses)
		}
		return nil
	})
	output, err := c.containerLog(s.Context(), s.namespace, "checkout", "svid", 10)
	want := s.spiffeID() + " is valid until "
	if err != nil || !strings.Contains(output, want) {
		s.Errorf("%s: expected the pod to say %q, found %q, %v", c.name, want, output, err)
	}
	// The sidecar can renew: with the token that the kubelet has put there, as the user of
	// the pod, into the volume.
	s.until(c, "the sidecar to renew the certificate", func(ctx context.Context) error {
		output, err := c.execIn(ctx, s.namespace, "checkout", "svid-renew", "/federator", "svid", "fetch", "--out", "/run/svid")
		if err == nil && !strings.Contains(output, want) {
			err = fmt.Errorf("it said %q", output)
		}
		return err
	})
	return address
}

// callsGoTo waits until the address has answered the pod's last calls, by mTLS.
func (s *shop) callsGoTo(c *cluster, address string) {
	s.Helper()
	eventually(s.T, 3*time.Minute, fmt.Sprintf("gRPC calls in %s to go to %v", c.name, address), func(ctx context.Context) error {
		output, err := c.containerLog(ctx, s.namespace, "checkout", "call", 5)
		if strings.Count(output, address+":9000 as "+s.spiffeID()) == 5 {
			return nil
		}
		return fmt.Errorf("found %q, %v", output, err)
	})
}
