// Package podpatch patches a Kubernetes workload for xDS and mTLS. It adds one projected volume
// with the certificate, the trust bundle and the xDS bootstrap, and optionally a sidecar.
//
// It uses server-side apply with its own field manager. A patch is therefore idempotent, leaves
// all other fields alone, and can be removed exactly. If an Envoy terminates mTLS for the
// program, the package also points the target ports of the exported Services at that Envoy.
package podpatch

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kube/podsigner"
)

const (
	// BootstrapFile is the name of the bootstrap among [Addition.Files].
	BootstrapFile = "bootstrap.json"
	// BootstrapPath is where containers find it.
	BootstrapPath = envoyprocess.DefaultSVID + "/" + BootstrapFile

	// ownName names the volume and the sidecar.
	ownName           = "federator"
	bootstrapVariable = "GRPC_XDS_BOOTSTRAP"
)

// Object is an object of Kubernetes, or the part of one that is applied.
type Object = map[string]any

// Addition describes what is added to the pods.
type Addition struct {
	// Files are mounted next to the certificate, keyed by file name.
	Files map[string]string
	// GRPC adds the volume, the bootstrap and Env to the containers named in Containers, or to
	// all if that is empty.
	GRPC       bool
	Containers []string
	Env        []corev1.EnvVar
	// Image and Args are those of a sidecar, if there is to be one.
	Image string
	Args  []string
	// Resources replace the sidecar's default requests and limits.
	Resources corev1.ResourceList
	// Serve maps the addresses at which an Envoy terminates mTLS to those of the program.
	Serve map[netip.AddrPort]netip.AddrPort
	// Metrics is the address of an Envoy's metrics port, or zero.
	Metrics netip.AddrPort
}

func (w *Workload) configMap(a *Addition) Object {
	o := w.object("v1", "ConfigMap", w.configMapName(a))
	o["data"] = a.Files
	return o
}

// configMapName includes a hash of the files. Clients read the files once, so a change must
// replace the pods, and the old pods and a rollback still need the old files.
func (w *Workload) configMapName(a *Addition) string {
	return fmt.Sprintf("federator-%s-%.4x", w.Name, sha256.Sum256(fmt.Append(nil, a.Files)))
}

func (w *Workload) object(version, kind, name string) Object {
	return Object{"apiVersion": version, "kind": kind, "metadata": Object{"name": name, "namespace": w.Namespace}}
}

// patch is what is added to the workload.
func (w *Workload) patch(a *Addition) (Object, error) {
	if err := w.checkConflicts(a); err != nil {
		return nil, err
	}
	// The whole volume: a file that is mounted by subPath is never renewed.
	mounts := []corev1.VolumeMount{{Name: ownName, MountPath: envoyprocess.DefaultSVID, ReadOnly: true}}
	files := corev1.VolumeProjection{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: corev1.LocalObjectReference{Name: w.configMapName(a)}}}
	pod := Object{"volumes": []Object{{"name": ownName, "projected": Object{"sources": append(podsigner.Sources(), files)}}}}
	var containers []Object
	for _, c := range w.chosen(a) {
		containers = append(containers, Object{"name": c.Name, "volumeMounts": mounts, "env": append([]corev1.EnvVar{{Name: bootstrapVariable, Value: BootstrapPath}}, a.Env...)})
	}
	if len(containers) > 0 {
		pod["containers"] = containers
	}
	template := Object{"spec": pod}
	if a.Image != "" {
		// Init containers may need the sidecar. Naming them puts it before them.
		ordered := []Object{w.sidecar(a, mounts)}
		for _, c := range withoutSidecar(w.template.Spec.InitContainers) {
			ordered = append(ordered, Object{"name": c.Name})
		}
		metadata := Object{"labels": Object{sidecarLabel: "true"}}
		annotations := Object{}
		if served := a.servedPorts(); len(served) > 0 {
			annotations[serveAnnotation] = numbers(served)
		}
		if w.exposeMetrics(a, pod, ordered[0], annotations); len(annotations) > 0 {
			metadata["annotations"] = annotations
		}
		pod["initContainers"], template["metadata"] = ordered, metadata
	}
	o := w.object("apps/v1", w.Kind, w.Name)
	o["spec"] = Object{"template": template}
	return o, nil
}

// chosen returns the containers that use xDS directly.
func (w *Workload) chosen(a *Addition) []corev1.Container {
	return slices.DeleteFunc(slices.Clone(w.template.Spec.Containers), func(c corev1.Container) bool {
		return !a.GRPC || len(a.Containers) > 0 && !slices.Contains(a.Containers, c.Name)
	})
}

// checkConflicts returns an error if the workload's own containers conflict with the addition.
func (w *Workload) checkConflicts(a *Addition) error {
	names := lists.Map(w.template.Spec.Containers, func(c corev1.Container) string { return c.Name })
	for _, name := range a.Containers {
		if !slices.Contains(names, name) {
			return fmt.Errorf("%s has no container %q; it has %s", w, name, strings.Join(names, ", "))
		}
	}
	for _, c := range w.chosen(a) {
		for _, m := range c.VolumeMounts {
			if path.Clean(m.MountPath) == envoyprocess.DefaultSVID && m.Name != ownName {
				return fmt.Errorf("container %s of %s: %s is already the mount path of the volume %s; if \"svid fetch\" fills that volume, it keeps working; to switch to pod certificates, remove the volume and the \"svid fetch\" containers from the manifest", c.Name, w, envoyprocess.DefaultSVID, m.Name)
			}
		}
		for _, e := range c.Env {
			if e.Name == bootstrapVariable+"_CONFIG" || e.Name == bootstrapVariable && e.Value != BootstrapPath {
				return fmt.Errorf("container %s of %s already sets an xDS bootstrap in %s; remove that variable, or select other containers with --container", c.Name, w, e.Name)
			}
		}
	}
	return w.checkMetricsPort(a)
}

// Notes returns warnings for the workload's owner to read before requiring mTLS.
func (w *Workload) Notes(a *Addition) (notes []string) {
	if w.Account() == "default" {
		notes = append(notes, "the pods use the service account default, so they share their identity with every other pod in the namespace that uses it")
	}
	if len(a.Serve) > 0 {
		notes = append(notes, "a client that connects to the program's own port bypasses Envoy and mTLS: once the Services point to Envoy, make the program listen on 127.0.0.1, or close its port with a NetworkPolicy")
	}
	for _, c := range w.chosen(a) {
		if slices.ContainsFunc([]*corev1.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe}, func(p *corev1.Probe) bool { return p != nil && p.GRPC != nil }) {
			notes = append(notes, "container "+c.Name+" has a gRPC probe, which presents no client certificate and fails on a port with mTLS: use tcpSocket, or another port")
		}
	}
	return append(notes, w.metricsNotes(a)...)
}
