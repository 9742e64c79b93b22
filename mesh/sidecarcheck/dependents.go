package sidecarcheck

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/pager"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/podsigner"
)

var codeMeshed = problem.Installation.Declare("meshed", problem.Warning, "Workloads depend on the replicas")

// dependent is a workload whose pods cannot start without federator.
type dependent struct {
	kind, namespace, name string
	// meshed is true if "federator mesh --delete" can detach it.
	meshed bool
}

func (d dependent) String() string { return d.kind + " " + d.namespace + "/" + d.name }

// dependentFacts are the dependents in all namespaces but federator's own.
type dependentFacts struct {
	all []dependent
	// unseen says why some may be missing.
	unseen string
}

// LookAtDependents reads the templates of workloads, so that it also finds those that are scaled to zero.
func LookAtDependents(ctx context.Context, c *laptop.Cluster) installed.Snapshot {
	s := &dependentFacts{}
	apps, batch := c.Core.AppsV1(), c.Core.BatchV1()
	for _, list := range []pager.ListPageFunc{
		pagesOf(apps.Deployments("").List), pagesOf(apps.StatefulSets("").List), pagesOf(apps.DaemonSets("").List),
		pagesOf(batch.CronJobs("").List),
	} {
		err := pager.New(list).EachListItem(ctx, metav1.ListOptions{}, func(o runtime.Object) error {
			if d, pod := workloadOf(o); d.namespace != c.Namespace && needsFederator(pod) {
				s.all = append(s.all, d)
			}
			return nil
		})
		if err != nil {
			s.unseen = err.Error()
		}
	}
	return s
}

func pagesOf[L runtime.Object](list func(context.Context, metav1.ListOptions) (L, error)) pager.ListPageFunc {
	return func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		return list(ctx, options)
	}
}

func workloadOf(o runtime.Object) (d dependent, pod *corev1.PodSpec) {
	switch o := o.(type) {
	case *appsv1.Deployment:
		d = dependent{"deployment", o.Namespace, o.Name, true}
		pod = &o.Spec.Template.Spec
	case *appsv1.StatefulSet:
		d = dependent{"statefulset", o.Namespace, o.Name, true}
		pod = &o.Spec.Template.Spec
	case *appsv1.DaemonSet:
		d = dependent{"daemonset", o.Namespace, o.Name, true}
		pod = &o.Spec.Template.Spec
	case *batchv1.CronJob:
		d = dependent{"cronjob", o.Namespace, o.Name, false}
		pod = &o.Spec.JobTemplate.Spec.Template.Spec
	}
	d.meshed = d.meshed && slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == sidecarName && hasPodCertificate(v) })
	return d, pod
}

// needsFederator reports whether a pod waits for a certificate: from the kubelet, or from "federator svid fetch".
func needsFederator(pod *corev1.PodSpec) bool {
	fetches := func(c corev1.Container) bool {
		return strings.Contains(strings.Join(slices.Concat(c.Command, c.Args), " "), "svid fetch")
	}
	return slices.ContainsFunc(pod.Volumes, hasPodCertificate) || slices.ContainsFunc(slices.Concat(pod.InitContainers, pod.Containers),
		fetches)
}

func hasPodCertificate(v corev1.Volume) bool {
	return v.Projected != nil && slices.ContainsFunc(v.Projected.Sources, func(s corev1.VolumeProjection) bool {
		return s.PodCertificate != nil && s.PodCertificate.SignerName == podsigner.Name
	})
}

// Examine names the workloads that stop working without the cluster's replicas.
func (s *dependentFacts) Examine(facts *installed.Facts) []feature.Problem {
	var out feature.Problems
	const expected = "no workloads that depend on federator"
	var names, steps []string
	for _, d := range s.all {
		step := facts.Federator("mesh "+d.kind+"/"+d.name+" -n "+d.namespace, "--delete")
		if !d.meshed {
			step = "remove federator's volume and containers from the manifest of " + d.String()
		}
		names = append(names, d.String())
		steps = append(steps, step)
	}
	if len(names) > 0 {
		out.Note(feature.Warning, codeMeshed, expected,
			fmt.Sprintf("%s; their certificates will expire, and their pods will not start again", brief.List(names, installed.MaxNamed)),
			"detach them first:\n"+strings.Join(steps, "\n"))
	}
	if s.unseen != "" {
		out.Note(feature.Warning, codeMeshed, expected, "they cannot all be listed: "+s.unseen,
			"detach each meshed workload first, or its pods will not start again: "+facts.Federator("mesh NAME -n NAMESPACE", "--delete"))
	}
	return out
}
