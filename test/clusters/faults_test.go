//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/test/support/must"
)

// whileCutOff has a cluster lose all packets to and from the others.
func (m *meshed) whileCutOff(name string, do func()) {
	defer func() { must.OK(m.T, m.world.Heal()) }()
	for _, c := range m.clusters {
		if c.name != name {
			must.OK(m.T, m.world.Cut(m.cluster(name).real, c.real))
		}
	}
	do()
}

func (m *meshed) deleteLeader(c *cluster) {
	m.until(c, "a leader", func(ctx context.Context) error {
		members, err := c.members(ctx, c.name)
		for _, member := range members {
			name := member.GetReplica().GetName()
			if member.GetRole() == "leader" {
				pod := statefulSet + name[strings.LastIndex(name, "-"):]
				return c.Core.CoreV1().Pods(namespace).Delete(ctx, pod, metav1.DeleteOptions{GracePeriodSeconds: new(int64(1))})
			}
		}
		return fmt.Errorf("found %v, %v", members, err)
	})
}

func (m *meshed) restartReplicas(clusters ...*cluster) {
	for _, c := range clusters {
		m.kubectl(c, "-n", namespace, "rollout", "restart", "statefulset/"+statefulSet)
	}
	for _, c := range clusters {
		m.kubectl(c, "-n", namespace, "rollout", "status", "statefulset/"+statefulSet, "--timeout", "5m")
	}
}
