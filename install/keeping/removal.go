package keeping

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

var codeNeeded = problem.Installation.Declare("names-stop-working", problem.Warning, "Names depend on the replicas",
	problem.See("services.md#kept-names"))

// whyDependent returns why a name works only with federator's slices, or "".
func whyDependent(n keptname.Name) string {
	switch {
	case len(keptname.Ready(n.Written...)) == 0 || len(keptname.Ready(slices.Concat(n.Own, n.PodSlices)...)) > 0:
		return ""
	case !keptname.SelectsPods(n.Service):
		return "its Service selects no pods"
	}
	return "none of its own pods is ready"
}

// dependentNames are the names that stop working without the cluster's replicas, each with the reason.
type dependentNames struct {
	names []string
	// unseen says why some may be missing.
	unseen error
}

// LookAtDependents finds the names that stop working without the cluster's replicas.
func LookAtDependents(ctx context.Context, c *laptop.Cluster) installed.Snapshot {
	names, err := keptname.List(ctx, c.Core, "")
	d := &dependentNames{unseen: err}
	for _, n := range names {
		if why := whyDependent(n); why != "" {
			d.names = append(d.names, n.Service.Name+"."+n.Service.Namespace+".svc ("+why+")")
		}
	}
	return d
}

// Examine lists all those names.
func (d *dependentNames) Examine(*installed.Facts) []feature.Problem {
	const expected = "no Service name that works only with federator"
	const action = "first give each of these Services a selector that matches ready pods"
	var out feature.Problems
	if len(d.names) > 0 {
		out.Note(feature.Warning, codeNeeded, expected, "these names will stop working: "+strings.Join(d.names, ", "), action)
	}
	if d.unseen != nil {
		out.Note(feature.Warning, codeNeeded, expected, "they cannot be listed: "+d.unseen.Error(),
			"look for ServiceExports with the annotation "+keptname.Annotation+", and "+action)
	}
	return out
}

// Remaining describes what federator has added to kept names. It is empty if nothing is found.
func Remaining(ctx context.Context, c *laptop.Cluster) []string {
	names, _ := keptname.List(ctx, c.Core, "")
	if names = slices.DeleteFunc(names, func(n keptname.Name) bool { return !n.IsChanged() }); len(names) > 0 {
		return []string{fmt.Sprintf("the EndpointSlices and selector keys that federator added to %d Services", len(names))}
	}
	return nil
}

// GiveBack removes those additions. A running replica adds them again while the name is kept.
func GiveBack(ctx context.Context, c *laptop.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := keptname.GiveBack(ctx, c.Core, false, nil); err != nil {
		return fmt.Errorf("context %s: give the kept names back: %w", c.Context, err)
	}
	return nil
}
