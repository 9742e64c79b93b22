package inject

import (
	"fmt"
	"path"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kube/podtoken"
)

const (
	stateVolume, tokenVolume = "federator-sidecar", "federator-sidecar-token"
	// tokenDirectory is where "svid fetch" looks for the token by default.
	tokenDirectory = "/var/run/secrets/federator"

	defaultConcurrency, maxConcurrency = 2, 64
)

func volumes(s Settings) []corev1.Volume {
	token := &corev1.ServiceAccountTokenProjection{Path: "token", Audience: podtoken.Audience(s.TrustDomain), ExpirationSeconds: new(int64(3600))}
	return []corev1.Volume{
		{Name: stateVolume, VolumeSource: corev1.VolumeSource{
			EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory, SizeLimit: new(resource.MustParse("4Mi"))},
		}},
		{Name: tokenVolume, VolumeSource: corev1.VolumeSource{
			Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{{ServiceAccountToken: token}}},
		}},
	}
}

// nativeSidecar returns what both containers have in common. It conforms to the restricted Pod Security Standard.
func nativeSidecar(name, image string, user int64) corev1.Container {
	return corev1.Container{
		Name:                     name,
		Image:                    image,
		ImagePullPolicy:          corev1.PullIfNotPresent,
		RestartPolicy:            new(corev1.ContainerRestartPolicyAlways),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		VolumeMounts:             []corev1.VolumeMount{{Name: stateVolume, MountPath: Directory}},
		SecurityContext: &corev1.SecurityContext{
			RunAsNonRoot:             new(true),
			RunAsUser:                new(user),
			RunAsGroup:               new(user),
			AllowPrivilegeEscalation: new(false),
			ReadOnlyRootFilesystem:   new(true),
			Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			SeccompProfile:           &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
	}
}

func agentContainer(pod *corev1.Pod, s Settings, config AgentConfig) (corev1.Container, error) {
	c := nativeSidecar(AgentContainer, s.Image, s.user())
	encoded, err := config.encode()
	if err != nil {
		return c, err
	}
	c.Args = []string{"sidecar", "run"}
	c.Env = append(s.variables(),
		fromField("POD_NAME", "metadata.name"),
		fromField("POD_IPS", "status.podIPs"),
		corev1.EnvVar{Name: envoyprocess.MemoryLimitVariable, ValueFrom: &corev1.EnvVarSource{
			ResourceFieldRef: &corev1.ResourceFieldSelector{ContainerName: ProxyContainer, Resource: "limits.memory", Divisor: resource.MustParse("1")},
		}},
		corev1.EnvVar{Name: envoyprocess.CPULimitVariable, ValueFrom: &corev1.EnvVarSource{
			ResourceFieldRef: &corev1.ResourceFieldSelector{ContainerName: ProxyContainer, Resource: "limits.cpu", Divisor: resource.MustParse("1m")},
		}},
		corev1.EnvVar{Name: ConfigVariable, Value: encoded})
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: tokenVolume, MountPath: tokenDirectory, ReadOnly: true})
	// Envoy exits if it starts before its bootstrap is written.
	wait := &corev1.ExecAction{Command: []string{"/federator", "sidecar", "wait"}}
	c.Lifecycle = &corev1.Lifecycle{PostStart: &corev1.LifecycleHandler{Exec: wait}}
	if s.Capture == CaptureInit { // it becomes sidecar.User, and loses both capabilities, before it opens any connection
		c.SecurityContext.RunAsNonRoot = new(false)
		c.SecurityContext.RunAsUser = new(int64(0))
		c.SecurityContext.Capabilities.Add = []corev1.Capability{"NET_ADMIN", "SETUID"}
	}
	c.Resources, err = resourcesOf(pod, AgentContainer, agentSizes(), s.Sizing)
	return c, err
}

func fromField(name, field string) corev1.EnvVar {
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: field}}}
}

func proxyContainer(pod *corev1.Pod, s Settings) (corev1.Container, error) {
	c := nativeSidecar(ProxyContainer, s.EnvoyImage, s.user())
	concurrency, err := concurrencyOf(pod)
	if err != nil {
		return c, err
	}
	c.Args = append([]string{"-c", path.Join(Directory, BootstrapFile), "--concurrency", strconv.Itoa(concurrency)}, envoyprocess.Flags()...)
	// The component misc warns of the status of each API field, once for every address range.
	c.Args = append(c.Args, "--log-level", "warn", "--component-log-level", "misc:error")
	c.Ports = []corev1.ContainerPort{{Name: "federator-stats", ContainerPort: sidecar.StatusPort, Protocol: corev1.ProtocolTCP}}
	// There is no liveness probe, because an Envoy that restarts while the replicas are down has no configuration.
	c.ReadinessProbe = &corev1.Probe{
		ProbeHandler:     corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt32(sidecar.StatusPort), Path: sidecar.ReadyPath}},
		PeriodSeconds:    5,
		TimeoutSeconds:   5,
		FailureThreshold: 3,
	}
	// Envoy exits at once on SIGTERM, with whatever it has not passed on yet.
	c.Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{HTTPGet: getFromAgent(FlushedPath)}}
	// A hook holds back the next container without waiting for the period of a probe. But a kubelet that restarts
	// forgets a running hook. That is harmless only if the agent has installed the capture rules itself.
	if s.Capture == CaptureInit {
		c.Lifecycle.PostStart = &corev1.LifecycleHandler{HTTPGet: getFromAgent(StartedPath)}
	} else {
		c.StartupProbe = &corev1.Probe{
			ProbeHandler:     corev1.ProbeHandler{HTTPGet: getFromAgent(StartedPath)},
			PeriodSeconds:    1,
			TimeoutSeconds:   10,
			FailureThreshold: 1_000_000, // a restart would not help, and counts against a Job
		}
	}
	c.Resources, err = resourcesOf(pod, ProxyContainer, proxySizes(), s.Sizing)
	return c, err
}

func concurrencyOf(pod *corev1.Pod) (int, error) {
	text, set := pod.Annotations[ConcurrencyAnnotation]
	if !set {
		return defaultConcurrency, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > maxConcurrency {
		return 0, fmt.Errorf("annotation %s: expected a number from 1 to %d, found %.40q", ConcurrencyAnnotation, maxConcurrency, text)
	}
	return n, nil
}
