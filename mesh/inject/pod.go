package inject

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/dataplane/sidecar"
)

// Pod returns a copy of a pod with the sidecar, or without it if the pod is [Skipped]. It replaces a sidecar that
// the pod has already, so it is idempotent, and it brings the copy of an old pod up to date.
func Pod(original *corev1.Pod, s Settings) (*corev1.Pod, error) {
	pod := original.DeepCopy()
	s.Secret = cmp.Or(remove(pod), s.Secret)
	if Skipped(pod) != "" {
		return pod, nil
	}
	excluded, err := CaptureOf(pod.Annotations)
	certificates, certificatesErr := clientCertificatesOf(pod.Annotations)
	if err := errors.Join(err, certificatesErr, checkSpelling(pod), checkConflicts(pod, s.user())); err != nil {
		return nil, err
	}
	config := AgentConfig{Capture: s.Capture, Excluded: excluded, Actions: redirectHandlers(pod, excluded.ExcludeInboundPorts, s.Secret)}
	config.ClientCertificates = certificates
	agent, agentErr := agentContainer(pod, s, config)
	proxy, proxyErr := proxyContainer(pod, s)
	if err := errors.Join(agentErr, proxyErr); err != nil {
		return nil, err
	}
	if original.Annotations[ReleaseAnnotation] == s.Release {
		keepAdmitted(&agent, initContainer(original, AgentContainer))
		keepAdmitted(&proxy, initContainer(original, ProxyContainer))
	}
	mountCertificates(pod, &agent, certificates)
	pod.Spec.InitContainers = slices.Insert(pod.Spec.InitContainers, 0, agent, proxy)
	pod.Spec.Volumes = append(pod.Spec.Volumes, volumes(s)...)
	metav1.SetMetaDataLabel(&pod.ObjectMeta, InjectedLabel, "true")
	metav1.SetMetaDataAnnotation(&pod.ObjectMeta, ReleaseAnnotation, s.Release)
	metav1.SetMetaDataAnnotation(&pod.ObjectMeta, CaptureAnnotation, s.Capture)
	return pod, nil
}

// remove undoes an injection. It returns the secret of the pod's hooks, or "".
func remove(pod *corev1.Pod) (secret string) {
	config, _ := ParseAgentConfig(agentVariable(pod, ConfigVariable)) // without it, there is nothing to restore
	pod.Spec.InitContainers = slices.DeleteFunc(pod.Spec.InitContainers, isInjectedContainer)
	pod.Spec.Volumes = slices.DeleteFunc(pod.Spec.Volumes, isInjectedVolume)
	delete(pod.Labels, InjectedLabel)
	delete(pod.Annotations, ReleaseAnnotation)
	delete(pod.Annotations, CaptureAnnotation)
	return restoreHandlers(pod, config.Actions)
}

func isInjectedContainer(c corev1.Container) bool {
	return c.Name == AgentContainer || c.Name == ProxyContainer
}

func isInjectedVolume(v corev1.Volume) bool {
	return v.Name == stateVolume || v.Name == tokenVolume || v.Name == certificatesVolume
}

// keepAdmitted keeps what other admission plugins gave a container since the webhook was first called: the same
// image from a mirror or with a digest, and the default resources of the namespace.
func keepAdmitted(c *corev1.Container, earlier corev1.Container) {
	tagged, _, _ := strings.Cut(earlier.Image, "@")
	if path.Base(tagged) == path.Base(c.Image) {
		c.Image = earlier.Image
	}
	if len(c.Resources.Limits) == 0 && len(earlier.Resources.Requests)+len(earlier.Resources.Limits) > 0 {
		c.Resources = earlier.Resources
		return
	}
	keepOthers(c.Resources.Requests, earlier.Resources.Requests)
	keepOthers(c.Resources.Limits, earlier.Resources.Limits)
}

// keepOthers copies the resources that injection never sets, such as ephemeral storage.
func keepOthers(to, from corev1.ResourceList) {
	for name, amount := range from {
		if !slices.Contains(qosResources(), name) {
			to[name] = amount
		}
	}
}

// checkConflicts reports what in a pod would bypass the sidecar or collide with it.
func checkConflicts(pod *corev1.Pod, sidecarUser int64) error {
	var errs []error
	for _, c := range containersOf(pod) {
		if isInjectedContainer(*c) {
			errs = append(errs, fmt.Errorf("container %s has the name of an injected container; rename it", c.Name))
		}
		if userOf(pod, c) == sidecarUser {
			errs = append(errs, fmt.Errorf("container %s runs as user %d, whose connections bypass the sidecar; choose another runAsUser",
				c.Name, sidecarUser))
		}
		for _, p := range c.Ports {
			if cmp.Or(p.Protocol, corev1.ProtocolTCP) == corev1.ProtocolTCP && isSidecarPort(p.ContainerPort) {
				errs = append(errs, fmt.Errorf("container %s declares port %d, but the sidecar uses the ports %d to %d; choose another port",
					c.Name, p.ContainerPort, sidecar.OutboundPort, sidecar.ProbePort))
			}
		}
		for _, m := range c.VolumeMounts {
			if isInjectedVolume(corev1.Volume{Name: m.Name}) {
				errs = append(errs, fmt.Errorf("container %s mounts the volume %s, which has the sidecar's credentials; rename that volume",
					c.Name, m.Name))
			}
		}
	}
	return errors.Join(errs...)
}

func isSidecarPort(port int32) bool { return port >= sidecar.OutboundPort && port <= sidecar.ProbePort }

// userOf returns the user that the manifest gives a container, or -1.
func userOf(pod *corev1.Pod, c *corev1.Container) int64 {
	if own := c.SecurityContext; own != nil && own.RunAsUser != nil {
		return *own.RunAsUser
	}
	if shared := pod.Spec.SecurityContext; shared != nil && shared.RunAsUser != nil {
		return *shared.RunAsUser
	}
	return -1
}
