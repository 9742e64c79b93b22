package keeping

import (
	"context"
	"errors"
	"fmt"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

// Row describes a kept name in one cluster.
type Row struct {
	Context string `json:"context"`
	Service string `json:"service"`
	// Form is the one that the export asks for.
	Form string `json:"form"`
	// State is "local", "overflowing", "held", or "down" without a ready endpoint.
	State string `json:"state"`
	// OwnPods counts the ready pods that the own selector matches. Added counts the ready entries that federator lists, by cluster.
	OwnPods int            `json:"ownPods"`
	Added   map[string]int `json:"added"`
	// Problem says why the condition NameKept is not true.
	Problem string `json:"problem,omitempty"`
}

// View returns the kept names of a namespace, or of all if that is "", as the EndpointSlices show them.
func View(ctx context.Context, c *laptop.Cluster, namespace string) (rows []Row, err error) {
	exports, exportsErr := askingExports(ctx, c, namespace)
	names, err := keptname.List(ctx, c.Core, namespace)
	if err := errors.Join(exportsErr, err); err != nil {
		return nil, fmt.Errorf("context %s: %w", c.Context, err)
	}
	byName := map[string]keptname.Name{}
	for _, n := range names {
		byName[n.Service.Namespace+"/"+n.Service.Name] = n
	}
	for _, x := range exports {
		row := Row{Context: c.Context, Service: x.Namespace + "/" + x.Name, Form: x.Annotations[keptname.Annotation], State: "local"}
		n := byName[row.Service]
		row.OwnPods = len(keptname.Ready(slices.Concat(n.Own, n.PodSlices)...))
		row.Added = map[string]int{}
		entries := map[string][]*discoveryv1.EndpointSlice{}
		for _, s := range n.Written {
			cluster := s.Labels[mcsv1beta1.LabelSourceCluster]
			entries[cluster] = append(entries[cluster], s)
			if ready := len(keptname.Ready(entries[cluster]...)); ready > 0 {
				row.Added[cluster] = ready
			}
		}
		switch {
		case keptname.IsHeld(n.Service):
			row.State = "held"
		case len(row.Added) > 0:
			row.State = "overflowing"
		case row.OwnPods == 0:
			row.State = "down"
		}
		if found := meta.FindStatusCondition(x.Status.Conditions, keptname.Condition); found == nil {
			row.Problem = unprocessed
		} else if found.Status != metav1.ConditionTrue {
			row.Problem = found.Message
		}
		rows = append(rows, row)
	}
	return rows, nil
}
