package keeping

import (
	"context"
	"fmt"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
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

var codeNotKept = problem.DeclareForCluster("name-not-kept", problem.Error|problem.Warning, "Service does not keep its name",
	"A ServiceExport asks to [keep the Service's name](services.md#keep-a-services-name), but that is refused, is not in effect yet, or "+
		"is in effect only in the form `overflow`. It is an error if the full form has left the name without any pod.")

var codeSharesData = problem.DeclareForCluster("kept-name-has-data", problem.Warning, "Service with its own data fails over",
	"A Service of a StatefulSet, of pods with volume claims, or of `kube-system` [keeps its name](adoption.md#services-with-data), and "+
		"nobody has confirmed that other clusters have the same data. While its pods restart, its calls go to theirs.")

// askingExports returns the cluster's ServiceExports that ask to keep a name.
func askingExports(ctx context.Context, c *laptop.Cluster) ([]mcsv1beta1.ServiceExport, error) {
	list, err := c.MCS.MulticlusterV1beta1().ServiceExports("").List(ctx, metav1.ListOptions{})
	if apierrors.IsNotFound(err) { // the CRD is not installed
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Items, func(x mcsv1beta1.ServiceExport) bool { return !metav1.HasAnnotation(x.ObjectMeta, keptname.Annotation) }), nil
}

func slicesOf(ctx context.Context, c *laptop.Cluster, namespace, name string) (own []*discoveryv1.EndpointSlice, err error) {
	list, err := c.Core.DiscoveryV1().EndpointSlices(namespace).List(ctx, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + name})
	if err != nil {
		return nil, err
	}
	for i := range list.Items {
		own = append(own, &list.Items[i])
	}
	return own, nil
}

// requests are the ServiceExports that ask to keep a name.
type requests struct {
	exports []mcsv1beta1.ServiceExport
	// podless are those whose Service has the selector of the full form, but neither a source of pods nor a ready endpoint.
	podless []mcsv1beta1.ServiceExport
	// unconfirmed are those whose Service may have data of its own, and that lack [keptname.SameDataAnnotation].
	unconfirmed []statefulExport
}

type statefulExport struct{ namespace, name, why string }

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
			found = append(found, statefulExport{x.Namespace, x.Name, err.Error()})
		} else if why := stateful[x.Namespace][x.Name]; why != "" {
			found = append(found, statefulExport{x.Namespace, x.Name, why})
		}
	}
	return found
}

// LookAtRequests reads which names are to be kept. Another check reports ServiceExports that cannot be listed.
func LookAtRequests(ctx context.Context, c *laptop.Cluster) installed.Snapshot {
	var all requests
	all.exports, _ = askingExports(ctx, c)
	if len(all.exports) == 0 {
		return all
	}
	all.unconfirmed = unconfirmedExports(ctx, c, all.exports)
	services, err := c.Core.CoreV1().Services("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return all
	}
	sourceless := map[string]bool{}
	for _, s := range services.Items {
		sourceless[s.Namespace+"/"+s.Name] = s.Spec.Selector[keptname.Selector] != "" && keptname.PodsService(&s) == ""
	}
	for _, x := range all.exports {
		if !sourceless[x.Namespace+"/"+x.Name] || len(all.podless) == installed.MaxProblems {
			continue
		}
		if own, err := slicesOf(ctx, c, x.Namespace, x.Name); err == nil && !slices.ContainsFunc(own, hasReadyEndpoint) {
			all.podless = append(all.podless, x)
		}
	}
	return all
}

// Examine reports the names that are not kept as their exports ask.
func (all requests) Examine(facts *installed.Facts) []feature.Examination {
	e := feature.Examination{Name: installed.Check}
	for _, x := range all.podless {
		e.Note(feature.Error, codeNotKept, fmt.Sprintf("the name of Service %s/%s to lead to pods", x.Namespace, x.Name),
			fmt.Sprintf("its selector %s matches no pod, it lacks the annotation %s, and no other cluster serves it",
				keptname.Selector, keptname.PodsAnnotation),
			"give it its own selector back, or set the annotation to the Service that selects its pods")
	}
	for _, x := range all.unconfirmed {
		export := "export " + x.name + " -n " + x.namespace
		e.Note(feature.Warning, codeSharesData, fmt.Sprintf("the name of Service %s/%s to lead only to its own data", x.namespace, x.name),
			"it also leads to other clusters, and "+x.why,
			"run "+facts.Federator(export, "--keep-name=off")+"; if all clusters have the same data, confirm that with --keep-name instead")
	}
	reported := 0
	for _, x := range all.exports {
		found := meta.FindStatusCondition(x.Status.Conditions, keptname.Condition)
		why := "the ServiceExport is not valid, or no replica has processed it"
		if found != nil {
			why = found.Message
		}
		isDowngraded := found != nil && found.Reason != keptname.ReasonFull && x.Annotations[keptname.Annotation] == string(catalog.KeptFull)
		if found != nil && found.Status == metav1.ConditionTrue && !isDowngraded || reported == installed.MaxProblems {
			continue
		}
		reported++
		e.Note(feature.Warning, codeNotKept,
			fmt.Sprintf("the name of Service %s/%s to be kept in the form %.20q", x.Namespace, x.Name, x.Annotations[keptname.Annotation]),
			why, "see "+facts.In(x.Namespace).KubectlInNamespace("describe serviceexport "+x.Name))
	}
	return []feature.Examination{e}
}
