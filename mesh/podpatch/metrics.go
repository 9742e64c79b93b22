package podpatch

import (
	"fmt"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/dataplane/envoyprocess"
)

const (
	// AdminSocket is the path of Envoy's admin interface, on a volume that only the sidecar mounts.
	AdminSocket = adminDirectory + "/admin.sock"

	adminDirectory  = "/run/federator-envoy"
	adminVolume     = "federator-envoy"
	metricsPortName = "envoy-metrics"

	scrapeAnnotation = "prometheus.io/scrape"
	portAnnotation   = "prometheus.io/port"
	pathAnnotation   = "prometheus.io/path"
)

// exposeMetrics adds Envoy's metrics port to the parts of a patch.
func (w *Workload) exposeMetrics(a *Addition, pod, sidecar, annotations Object) {
	if !a.Metrics.IsValid() {
		return
	}
	volumes, _ := pod["volumes"].([]Object)
	mounts, _ := sidecar["volumeMounts"].([]corev1.VolumeMount)
	pod["volumes"] = append(volumes, Object{"name": adminVolume, "emptyDir": Object{}})
	sidecar["volumeMounts"] = append(slices.Clone(mounts), corev1.VolumeMount{Name: adminVolume, MountPath: adminDirectory})
	if a.Metrics.Addr().IsLoopback() {
		return
	}
	sidecar["ports"] = []Object{{"name": metricsPortName, "containerPort": int64(a.Metrics.Port()), "protocol": "TCP"}}
	if !w.hasOwnScrapeAnnotations() {
		annotations[scrapeAnnotation] = "true"
		annotations[portAnnotation] = strconv.Itoa(int(a.Metrics.Port()))
		annotations[pathAnnotation] = envoyprocess.MetricsPath
	}
}

// hasOwnScrapeAnnotations reports whether the pods' annotations describe something other than the sidecar.
func (w *Workload) hasOwnScrapeAnnotations() bool {
	have := w.template.Annotations
	for _, c := range w.template.Spec.InitContainers {
		for _, p := range c.Ports {
			if c.Name == ownName && p.Name == metricsPortName && have[portAnnotation] == strconv.Itoa(int(p.ContainerPort)) && have[scrapeAnnotation] == "true" {
				return false
			}
		}
	}
	return have[scrapeAnnotation]+have[portAnnotation]+have[pathAnnotation] != ""
}

func (w *Workload) checkMetricsPort(a *Addition) error {
	for _, c := range slices.Concat(w.template.Spec.Containers, withoutSidecar(w.template.Spec.InitContainers)) {
		for _, p := range c.Ports {
			if a.Metrics.IsValid() && p.ContainerPort == int32(a.Metrics.Port()) {
				return fmt.Errorf("container %s of %s already uses port %d; choose another port for Envoy's metrics with --metrics, or pass --metrics off", c.Name, w, p.ContainerPort)
			}
		}
	}
	return nil
}

func (w *Workload) metricsNotes(a *Addition) []string {
	if !a.Metrics.IsValid() || a.Metrics.Addr().IsLoopback() || !w.hasOwnScrapeAnnotations() {
		return nil
	}
	return []string{"the pods keep their own prometheus.io annotations: to collect Envoy's metrics too, scrape " + envoyprocess.MetricsPath + " on the container port " + metricsPortName}
}
