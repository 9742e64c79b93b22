//go:build e2e && linux

package clusters

import (
	"context"
	"crypto/tls"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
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

// It waits until a certificate has expired. test/xds does the same without pods.
func TestPodsWithVolumesCallThroughEveryFault(t *testing.T) {
	suite.Full.Require(t)
	f := needWorld(t)
	west, brief := f.cluster("us-west"), t.TempDir()
	(&shop{T: t, federation: f}).command(west, "svid", "issue", "faults/web", "--ttl", "5m", "--out", brief)
	expired := time.Now().Add(5*time.Minute + time.Second)
	m := newMeshed(t, f, "faults")
	m.handshakes("with an SVID", brief, true)

	m.losing(0, "spill-over", m.spillOver)
	m.losing(0, "a drill", func() {
		m.command(west, "drill", "start", "--id", "volumes", "--evacuate", "us-west", "--ramp", "2s", "--hold", "10m")
		m.reach(withoutWest())
		m.command(west, "drill", "stop", "volumes")
		m.reach(own())
	})
	m.losing(0, "a replica's loss, and a rollout of all", func() {
		must.OK(t, west.Core.CoreV1().Pods(namespace).Delete(t.Context(), firstPod, metav1.DeleteOptions{GracePeriodSeconds: new(int64(1))}))
		m.restartReplicas(west)
	})
	// Which reaches the clients only if they have found the new replicas.
	m.losing(0, "an evacuation", func() {
		m.evacuate(west, "us-west --for 10m --reason test")
		m.reach(withoutWest())
	})
	m.losing(1, "a region that vanishes, and is back", m.vanish)
	m.losing(0, "the end of the evacuation", func() {
		m.command(west, "evacuate", "us-west", "--stop")
		m.reach(own())
	})
	wait.For(t.Context(), time.Until(expired))
	m.handshakes("with an SVID that expired", brief, false)
}

// vanish has asia-east, which serves the clients of us-west, lose all its packets.
func (m *meshed) vanish() {
	m.whileCutOff("asia-east", func() {
		m.reach(map[string]string{"us-west": "eu-central", "eu-central": "eu-central", "asia-east": "asia-east"})
	})
	m.reach(withoutWest())
}

// addFailedEndpoint gives each service in us-west a second endpoint. Only one that has been ready counts as failed. Nothing listens at
// its address, so the region is evacuated meanwhile.
func (m *meshed) addFailedEndpoint() {
	west := m.cluster("us-west")
	unused := strings.Replace(west.real.Pods().Addr().String()+"/", ".0/", ".250", 1)
	m.evacuate(west, "us-west --for 10m --reason test")
	m.reach(withoutWest())
	for _, health := range []string{"healthy", "unhealthy"} {
		listed := regexp.MustCompile(regexp.QuoteMeta(unused) + `\b.* ` + health)
		for _, service := range m.services {
			m.apply(west, fmt.Sprintf(`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: %[1]s, labels: {kubernetes.io/service-name: %[1]s}}, addressType: IPv4,
  ports: [{name: "", port: %d}], endpoints: [{addresses: [%s], zone: %s, conditions: {ready: %t}}]}`, service, servedAt, unused, west.real.Zone, health == "healthy"))
			m.until(west, "the second endpoint of "+service+" to be "+health, func(context.Context) error {
				if out := m.command(west, "endpoints", m.namespace+"/"+service); !listed.MatchString(out) {
					return fmt.Errorf("found %s", out)
				}
				return nil
			})
		}
	}
	m.command(west, "evacuate", "us-west", "--stop")
}

// spillOver lets half of the endpoints in us-west fail. By Envoy's manual a priority that is half healthy keeps 70 % of its traffic.
func (m *meshed) spillOver() {
	const calls, kept = 300, 0.7
	west := m.cluster("us-west")
	m.addFailedEndpoint()
	clients := slices.DeleteFunc(slices.Clone(m.clients), func(c client) bool { return c.in != west })
	from := map[string]int{}
	for _, c := range clients {
		from[c.kind] = len(c.calls())
	}
	for _, c := range clients {
		var spilling []string
		eventually(m.T, 5*time.Minute, "calls to spill over", func(context.Context) error {
			since := c.calls()[from[c.kind]:]
			first := slices.Index(since, "us-west")
			if spilling = since[first+1:]; first < 0 || len(spilling) < calls {
				return fmt.Errorf("found %d calls, the first in us-west at %d", len(since), first)
			}
			return nil
		})
		share := float64(strings.Count(strings.Join(spilling[:calls], " "), "us-west")) / calls
		if m.Logf("%s: us-west keeps %.2f", c.kind, share); math.Abs(share-kept) > 5*math.Sqrt(kept*(1-kept)/calls) {
			m.Errorf("%s: expected it to keep %v", c.kind, kept)
		}
	}
	m.kubectl(west, append([]string{"delete", "endpointslices"}, m.services...)...)
	m.reach(own())
}
