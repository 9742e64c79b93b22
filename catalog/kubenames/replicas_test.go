package kubenames_test

import (
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
)

func TestQualifiedNameIsALabelThatLeadsBackToItsPod(t *testing.T) {
	long := strings.Repeat("a", 63)
	clusterOf := map[string]string{}
	for _, cluster := range []string{"west-2", "federator", "federator-0", "gke.west-2", long, long + ".b", long + ".c"} {
		for _, pod := range []string{"federator-0", "federator-999"} {
			name := kubenames.Qualified(cluster, pod)
			if err := catalog.ValidateLabel("replica", name); err != nil {
				t.Error(err)
			}
			if other, taken := clusterOf[name]; taken {
				t.Errorf("the clusters %s and %s both have the replica %s", cluster, other, name)
			}
			clusterOf[name] = cluster
			for _, replica := range []string{name, pod} {
				if got := kubenames.PodOf(cluster, replica); got != pod {
					t.Errorf("PodOf(%q, %q) = %q, want %q", cluster, replica, got, pod)
				}
			}
		}
	}
	if got := kubenames.Qualified("west-2", "federator-1"); got != "west-2-federator-1" {
		t.Errorf("got %q", got)
	}
}

func TestPodOfLeavesOtherNamesAlone(t *testing.T) {
	for _, name := range []string{"west-a", "west-node-1", "east-federator-0", "west-federator-"} {
		if kubenames.IsQualified("west", name) {
			t.Errorf("%s is taken for the pod %s", name, kubenames.PodOf("west", name))
		}
	}
}
