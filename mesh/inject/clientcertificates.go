package inject

import (
	"path"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/dataplane/clientcert"
)

const certificatesVolume, certificatesDirectory = "federator-sidecar-certificates", "/var/run/secrets/federator-certificates"

// clientCertificatesOf returns the Secrets that the annotations of a pod name.
func clientCertificatesOf(annotations map[string]string) ([]string, error) {
	names := strings.Fields(strings.ReplaceAll(annotations[ClientCertificatesAnnotation], ",", " "))
	return names, inAnnotation(ClientCertificatesAnnotation, clientcert.ValidateNames(names...))
}

// mountCertificates gives the Secrets to the agent alone. The kubelet reads them, so the replicas need no permission.
func mountCertificates(pod *corev1.Pod, agent *corev1.Container, names []string) {
	if len(names) == 0 {
		return
	}
	projected := &corev1.ProjectedVolumeSource{}
	for _, name := range names {
		secret := &corev1.SecretProjection{LocalObjectReference: corev1.LocalObjectReference{Name: name}}
		for _, file := range []string{clientcert.CertificateFile, clientcert.KeyFile} {
			secret.Items = append(secret.Items, corev1.KeyToPath{Key: file, Path: path.Join(name, file)})
		}
		projected.Sources = append(projected.Sources, corev1.VolumeProjection{Secret: secret})
	}
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: certificatesVolume, VolumeSource: corev1.VolumeSource{Projected: projected}})
	agent.VolumeMounts = append(agent.VolumeMounts, corev1.VolumeMount{Name: certificatesVolume, MountPath: certificatesDirectory, ReadOnly: true})
}

// CertificateSources returns where the agent finds the client certificates.
func (c AgentConfig) CertificateSources() clientcert.Sources {
	sources := clientcert.Sources{}
	for _, name := range c.ClientCertificates {
		sources[name] = path.Join(certificatesDirectory, name)
	}
	return sources
}
