//go:build e2e && linux

package clusters

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

// withoutWest is where calls go while us-west does not serve.
func withoutWest() map[string]string {
	return map[string]string{"us-west": "asia-east", "eu-central": "eu-central", "asia-east": "asia-east"}
}

func volumesAlone(t *testing.T) {
	m := newMeshed(t, needWorld(t), "volumes")
	west := m.cluster("us-west")
	m.handshakes("without an SVID", "", false)
	m.handshakes("with a foreign SVID", xdsserver.NewDomain(t, trustDomain).SVID(m.namespace+"/web", time.Now()), false)
	if output := m.mesh(west, "checkout", "--apply"); !strings.Contains(output, "already") {
		t.Errorf("expected a second run to change nothing, found %s", output)
	}
	for _, service := range m.services {
		must.OK(t, west.MCS.MulticlusterV1beta1().ServiceExports(m.namespace).Delete(t.Context(), service, metav1.DeleteOptions{}))
	}
	m.reach(withoutWest())

	m.deploy(west, "spare", "none")
	template := func() string { return m.kubectl(west, "get", "deployment", "spare", "-o", "jsonpath={.spec.template}") }
	before := template()
	m.mesh(west, "spare", "--apply", "--language", "node")
	if m.mesh(west, "spare", "--remove"); template() != before {
		t.Errorf("expected --remove to leave %s, found %s", before, template())
	}
}

// handshakes waits until the servers of us-west take the SVID in a folder, or refuse it.
func (m *meshed) handshakes(how, svid string, taken bool) {
	m.Helper()
	for _, service := range m.services {
		_, address := m.running(m.clusters[0], service)
		m.until(m.clusters[0], fmt.Sprintf("%s to take a connection %s: %t", service, how, taken), func(ctx context.Context) error {
			config := xdsserver.Showing(svid)
			// In TLS 1.3 the client's handshake ends before the server has judged it.
			config.NextProtos, config.MaxVersion = []string{"h2"}, tls.VersionTLS12
			conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", fmt.Sprint(address, ":", servedAt))
			if err == nil {
				_ = conn.Close()
			}
			if refused := err != nil && strings.Contains(err.Error(), "remote error: tls"); taken && err != nil || !taken && !refused {
				return fmt.Errorf("found %v", err)
			}
			return nil
		})
	}
}
