package installed

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/kube/laptop"
)

// The limits of a report: the names in one problem, and the problems of one code.
const MaxNamed, MaxProblems = 10, 20

// Snapshot is what a feature has read from a cluster for "federator check --context". It is the counterpart of a
// replica's [feature.Snapshot], and does no I/O either. The subject of its problems is the cluster.
type Snapshot interface {
	Examine(*Facts) []feature.Problem
}

// Facts are what every check of a cluster may read. State that belongs to one feature is in that feature's [Snapshot].
type Facts struct {
	Target
	// Now is the time by the API server's clock.
	Now time.Time
	// Cluster is the name under which the cluster is installed.
	Cluster string
	// Release is the build of the replicas. It is "" if none answers, or while they are being upgraded.
	Release string
}

// Definitions is the resource of CRDs.
func Definitions() schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}
}

// Served returns the served versions of each kind in an API group. spoken is the version that
// federator uses.
func Served(ctx context.Context, c *laptop.Cluster, group, spoken string, plurals ...string) map[string][]string {
	out := map[string][]string{}
	for _, plural := range plurals {
		o, err := c.Dynamic.Resource(Definitions()).Get(ctx, plural+"."+group, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			continue
		case err != nil: // not readable: assume that it exists
			out[plural] = []string{spoken}
			continue
		}
		versions, _, _ := unstructured.NestedSlice(o.Object, "spec", "versions") // none is as good as a mistake
		for _, v := range versions {
			if m, ok := v.(map[string]any); ok && m["served"] == true {
				out[plural] = append(out[plural], fmt.Sprint(m["name"]))
			}
		}
	}
	return out
}
