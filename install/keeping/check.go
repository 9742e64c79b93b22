package keeping

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

var codeNotKept = problem.Installation.Declare("name-not-kept", problem.Warning, "Service does not keep its name",
	problem.See("services.md#kept-names"))

var codeHeld = problem.Installation.Declare("name-held", problem.Error, "No replica is ready to maintain a held Service",
	problem.See("services.md#the-full-form"))

var codeSharesData = problem.Installation.Declare("kept-name-has-data", problem.Warning, "Service with its own data fails over",
	problem.See("../failover/keep-name.md#services-with-data"))

// unprocessed explains an export without the condition.
const unprocessed = "the ServiceExport is not valid, or no replica has processed it"

// askingExports returns the cluster's ServiceExports that ask to keep a name.
func askingExports(ctx context.Context, c *laptop.Cluster, namespace string) ([]mcsv1beta1.ServiceExport, error) {
	list, err := c.MCS.MulticlusterV1beta1().ServiceExports(namespace).List(ctx, metav1.ListOptions{})
	if apierrors.IsNotFound(err) { // the CRD is not installed
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Items, func(x mcsv1beta1.ServiceExport) bool { return !metav1.HasAnnotation(x.ObjectMeta, keptname.Annotation) }), nil
}

// requests are the ServiceExports that ask to keep a name.
type requests struct {
	exports []mcsv1beta1.ServiceExport
	// unconfirmed are those whose Service may have data of its own, and that lack [keptname.SameDataAnnotation].
	unconfirmed []statefulExport
}

type statefulExport struct{ namespace, name, form, why string }

func unconfirmedExports(ctx context.Context, c *laptop.Cluster, exports []mcsv1beta1.ServiceExport) (found []statefulExport) {
	stateful := map[string]map[string]string{} // by namespace
	failures := map[string]error{}
	for _, x := range exports {
		if x.Annotations[keptname.SameDataAnnotation] == "true" || len(found) == installed.MaxProblems {
			continue
		}
		if _, read := stateful[x.Namespace]; !read {
			stateful[x.Namespace], failures[x.Namespace] = Stateful(ctx, c, x.Namespace)
		}
		if err := failures[x.Namespace]; err != nil {
			found = append(found, statefulExport{x.Namespace, x.Name, x.Annotations[keptname.Annotation], err.Error()})
		} else if why := stateful[x.Namespace][x.Name]; why != "" {
			found = append(found, statefulExport{x.Namespace, x.Name, x.Annotations[keptname.Annotation], why})
		}
	}
	return found
}

// LookAtRequests reads which names are to be kept. Another check reports ServiceExports that cannot be listed.
func LookAtRequests(ctx context.Context, c *laptop.Cluster) installed.Snapshot {
	var all requests
	all.exports, _ = askingExports(ctx, c, "")
	all.unconfirmed = unconfirmedExports(ctx, c, all.exports)
	return all
}

// held are the Services that have the key.
type held []corev1.Service

// LookAtHeld finds the names that are held. Call it only if no replica is ready.
func LookAtHeld(ctx context.Context, c *laptop.Cluster) installed.Snapshot {
	list, err := c.Core.CoreV1().Services("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return held{}
	}
	return held(slices.DeleteFunc(list.Items, func(s corev1.Service) bool { return !keptname.IsHeld(&s) }))
}

// Examine prints the patch for each of them.
func (all held) Examine(facts *installed.Facts) []feature.Problem {
	var out feature.Problems
	for _, s := range all[:min(len(all), installed.MaxProblems)] {
		patch := fmt.Sprintf(`patch service %s -p '{"spec":{"selector":{%q:null}}}'`, s.Name, keptname.Key)
		out.Note(feature.Error, codeHeld, fmt.Sprintf("Service %s/%s to follow its pods", s.Namespace, s.Name),
			"its selector has the key "+keptname.Key+", and no replica is ready",
			facts.In(s.Namespace).KubectlInNamespace(patch)+"\nor for all names, with their added endpoints: "+facts.Federator("names release", ""))
	}
	return out
}

// Examine reports the names that are not kept as their exports ask.
func (all requests) Examine(facts *installed.Facts) []feature.Problem {
	var out feature.Problems
	for _, x := range all.unconfirmed {
		export := "export " + x.name + " -n " + x.namespace
		confirm := "--keep-name"
		if x.form == string(catalog.KeptFull) { // the flag alone would change the form
			confirm += "=full"
		}
		out.Note(feature.Warning, codeSharesData, fmt.Sprintf("the name of Service %s/%s to lead only to its own data", x.namespace, x.name),
			"it also leads to other clusters, and "+x.why,
			"run "+facts.Federator(export, "--keep-name=off")+"; if all clusters have the same data, confirm that with "+confirm+" instead")
	}
	reported := 0
	for _, x := range all.exports {
		found := meta.FindStatusCondition(x.Status.Conditions, keptname.Condition)
		why := unprocessed
		if found != nil {
			why = found.Message
		}
		isDowngraded := found != nil && found.Reason != keptname.ReasonFull && x.Annotations[keptname.Annotation] == string(catalog.KeptFull)
		if found != nil && found.Status == metav1.ConditionTrue && !isDowngraded || reported == installed.MaxProblems {
			continue
		}
		reported++
		action := "see " + facts.In(x.Namespace).KubectlInNamespace("describe serviceexport "+x.Name)
		severity := feature.Warning
		if found != nil && found.Reason == keptname.ReasonForbidden {
			severity = feature.Error
		}
		out.Note(severity, codeNotKept,
			fmt.Sprintf("the name of Service %s/%s to be kept in the form %.20q", x.Namespace, x.Name, x.Annotations[keptname.Annotation]),
			why, action)
	}
	return out
}
