package provisioner

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/kube/othermesh"
	"github.com/federator/federator/kube/podtoken"
	"github.com/federator/federator/mesh/inject"
)

// What the command that runs beside Envoy finds in its pod.
const (
	// Directory is the volume that the containers share, and BootstrapFile is Envoy's bootstrap in it.
	Directory, BootstrapFile = "/run/gateway", "envoy.json"
	// GatewayVariable has the name of the pod's Gateway.
	GatewayVariable = "FEDERATOR_GATEWAY"
)

// blueprint has everything that the objects of one Gateway are made from.
type blueprint struct {
	gateway *gateway.Gateway
	ports   []uint16
	parameters
	image, envoyImage string
	// trust has the variables with which a pod finds and verifies the replicas.
	trust     map[string]string
	openShift bool
}

// objectName returns the name of a Gateway's Deployment, Service and ConfigMap.
func objectName(gatewayName string) string {
	name := ingress.Account(gatewayName)
	if len(validation.IsDNS1035Label(name)) == 0 {
		return name
	}
	return hashed("gateway-"+strings.ReplaceAll(gatewayName, ".", "-"), gatewayName)
}

// labelValue returns a name, or a substitute if a label cannot hold it.
func labelValue(name string) string {
	if len(name) <= content.LabelValueMaxLength {
		return name
	}
	return hashed(name, name)
}

// hashed returns at most 63 characters.
func hashed(prefix, unique string) string {
	return fmt.Sprintf("%.52s-%.5x", prefix, sha256.Sum256([]byte(unique)))
}

func (b *blueprint) selector() map[string]string {
	return map[string]string{ingress.ManagedByLabel: ingress.ComponentName, gateway.GatewayNameLabelKey: labelValue(b.gateway.Name)}
}

// metadata returns the labels and annotations of all objects, and of the pods. Those of the controller take precedence.
func (b *blueprint) metadata() metav1.ObjectMeta {
	meta := metav1.ObjectMeta{Labels: map[string]string{}, Annotations: map[string]string{}}
	if infrastructure := b.gateway.Spec.Infrastructure; infrastructure != nil {
		for key, value := range infrastructure.Labels {
			meta.Labels[string(key)] = string(value)
		}
		for key, value := range infrastructure.Annotations {
			meta.Annotations[string(key)] = string(value)
		}
		// Kubernetes would change these back again and again.
		maps.DeleteFunc(meta.Annotations, func(key, _ string) bool { return strings.HasPrefix(key, "deployment.kubernetes.io/") })
	}
	maps.Copy(meta.Labels, b.selector())
	meta.Labels[gateway.GatewayClassNameLabelKey] = labelValue(string(b.gateway.Spec.GatewayClassName))
	return meta
}

func (b *blueprint) named(name string) metav1.ObjectMeta {
	meta := b.metadata()
	meta.Namespace = b.gateway.Namespace
	meta.Name = name
	meta.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: gateway.GroupVersion.String(),
		Kind:       string(compile.Gateway),
		Name:       b.gateway.Name,
		UID:        b.gateway.UID,
		Controller: new(true),
	}}
	return meta
}

func (b *blueprint) account() *corev1.ServiceAccount {
	return &corev1.ServiceAccount{ObjectMeta: b.named(ingress.Account(b.gateway.Name)), AutomountServiceAccountToken: new(false)}
}

// configMap is not part of the pod template, so that a new root restarts no pod.
func (b *blueprint) configMap() *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: b.named(objectName(b.gateway.Name)), Data: b.trust}
}

// staticAddresses returns the addresses that the Gateway asks for.
func (b *blueprint) staticAddresses() (addresses []string) {
	for _, a := range b.gateway.Spec.Addresses {
		if a.Value != "" {
			addresses = append(addresses, a.Value)
		}
	}
	return addresses
}

// service never has externalIPs, with which the author of a Gateway could intercept the cluster's traffic to any address.
func (b *blueprint) service() *corev1.Service {
	spec := corev1.ServiceSpec{Type: b.serviceType, Selector: b.selector()}
	for _, number := range b.ports {
		spec.Ports = append(spec.Ports, corev1.ServicePort{
			Name:       "tcp-" + strconv.Itoa(int(number)),
			Protocol:   corev1.ProtocolTCP,
			Port:       int32(number),
			TargetPort: intstr.FromInt32(int32(number)),
		})
	}
	if b.serviceType != corev1.ServiceTypeClusterIP {
		spec.ExternalTrafficPolicy = b.externalTrafficPolicy
	}
	if b.serviceType == corev1.ServiceTypeLoadBalancer {
		if addresses := b.staticAddresses(); len(addresses) > 0 {
			//lint:ignore SA1019 a Gateway's address has no other portable field
			spec.LoadBalancerIP = addresses[0]
		}
		// Clouds read the annotation too, but kube-proxy and its replacements read only the field.
		spec.LoadBalancerSourceRanges = words(b.metadata().Annotations[corev1.AnnotationLoadBalancerSourceRangesKey])
		if b.loadBalancerClass != "" {
			spec.LoadBalancerClass = &b.loadBalancerClass
		}
	}
	return &corev1.Service{ObjectMeta: b.named(objectName(b.gateway.Name)), Spec: spec}
}

// deployment does not depend on the listeners, so that a new one restarts no pod.
func (b *blueprint) deployment() *appsv1.Deployment {
	pod := corev1.PodTemplateSpec{ObjectMeta: b.metadata(), Spec: b.pod()}
	pod.Labels[inject.InjectLabel] = inject.Disabled
	othermesh.KeepAway(&pod.ObjectMeta)
	return &appsv1.Deployment{ObjectMeta: b.named(objectName(b.gateway.Name)), Spec: appsv1.DeploymentSpec{
		Replicas: b.replicas,
		Selector: &metav1.LabelSelector{MatchLabels: b.selector()},
		Template: pod,
		Strategy: appsv1.DeploymentStrategy{
			Type:          appsv1.RollingUpdateDeploymentStrategyType,
			RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: new(intstr.FromString("25%")), MaxUnavailable: new(intstr.FromInt32(0))},
		},
	}}
}

// pod conforms to the restricted Pod Security Standard.
func (b *blueprint) pod() corev1.PodSpec {
	user := new(int64(65532))
	if b.openShift {
		user = nil
	}
	nodes := map[string]string{corev1.LabelOSStable: string(corev1.Linux)}
	maps.Copy(nodes, b.nodeSelector)
	return corev1.PodSpec{
		ServiceAccountName:            ingress.Account(b.gateway.Name),
		AutomountServiceAccountToken:  new(false),
		EnableServiceLinks:            new(false),
		NodeSelector:                  nodes,
		Tolerations:                   b.tolerations,
		ImagePullSecrets:              b.imagePullSecrets,
		TerminationGracePeriodSeconds: new(int64(b.drainSeconds) + 10),
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot:   new(true),
			RunAsUser:      user,
			RunAsGroup:     user,
			FSGroup:        user,
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			Sysctls:        []corev1.Sysctl{{Name: "net.ipv4.ip_unprivileged_port_start", Value: "0"}},
		},
		TopologySpreadConstraints: []corev1.TopologySpreadConstraint{b.spread(corev1.LabelHostname), b.spread(corev1.LabelTopologyZone)},
		InitContainers:            []corev1.Container{b.agent("bootstrap", "--init")},
		Containers:                []corev1.Container{b.envoy(), b.agent("federator")},
		Volumes:                   b.volumes(),
	}
}

func (b *blueprint) spread(key string) corev1.TopologySpreadConstraint {
	return corev1.TopologySpreadConstraint{
		TopologyKey:       key,
		MaxSkew:           1,
		WhenUnsatisfiable: corev1.ScheduleAnyway,
		MatchLabelKeys:    []string{appsv1.DefaultDeploymentUniqueLabelKey},
		LabelSelector:     &metav1.LabelSelector{MatchLabels: b.selector()},
	}
}

func (b *blueprint) volumes() []corev1.Volume {
	shared := &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory, SizeLimit: new(resource.MustParse("4Mi"))}
	credentials := &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
		{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{
			Path:              "token",
			Audience:          podtoken.Audience(b.trust["FEDERATOR_TRUST_DOMAIN"]),
			ExpirationSeconds: new(int64(3600)),
		}},
		{ConfigMap: &corev1.ConfigMapProjection{
			LocalObjectReference: corev1.LocalObjectReference{Name: objectName(b.gateway.Name)},
			Items:                []corev1.KeyToPath{{Key: "FEDERATOR_PINS", Path: "pins"}},
		}},
	}}
	return []corev1.Volume{
		{Name: "run", VolumeSource: corev1.VolumeSource{EmptyDir: shared}},
		{Name: "credentials", VolumeSource: corev1.VolumeSource{Projected: credentials}},
	}
}

func container(name, image string) corev1.Container {
	return corev1.Container{
		Name:                     name,
		Image:                    image,
		ImagePullPolicy:          corev1.PullIfNotPresent,
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		VolumeMounts:             []corev1.VolumeMount{{Name: "run", MountPath: Directory}},
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false),
			ReadOnlyRootFilesystem:   new(true),
			Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
	}
}

// agent writes the bootstrap, renews the certificate, and starts the drain when the pod terminates.
func (b *blueprint) agent(name string, flags ...string) corev1.Container {
	c := container(name, b.image)
	c.Args = append([]string{"ingress-pod"}, flags...)
	trust := corev1.LocalObjectReference{Name: objectName(b.gateway.Name)}
	c.EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: trust}}}
	c.Env = []corev1.EnvVar{
		{Name: GatewayVariable, Value: b.gateway.Name},
		fromField("POD_NAME", "metadata.name"),
		fromField("POD_IPS", "status.podIPs"),
		{Name: envoyprocess.MemoryLimitVariable, ValueFrom: &corev1.EnvVarSource{
			ResourceFieldRef: &corev1.ResourceFieldSelector{ContainerName: "envoy", Resource: "limits.memory", Divisor: resource.MustParse("1")},
		}},
		{Name: envoyprocess.CPULimitVariable, ValueFrom: &corev1.EnvVarSource{
			ResourceFieldRef: &corev1.ResourceFieldSelector{ContainerName: "envoy", Resource: "limits.cpu", Divisor: resource.MustParse("1m")},
		}},
	}
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "credentials", MountPath: "/var/run/secrets/federator", ReadOnly: true})
	c.Resources = resources("10m", "32Mi", "128Mi")
	return c
}

func fromField(name, field string) corev1.EnvVar {
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: field}}}
}

func (b *blueprint) envoy() corev1.Container {
	c := container("envoy", b.envoyImage)
	c.Args = []string{"-c", path.Join(Directory, BootstrapFile), "--concurrency", strconv.Itoa(int(b.concurrency)), "--log-level", "warn"}
	c.Args = append(c.Args, envoyprocess.IngressFlags()...)
	c.Ports = []corev1.ContainerPort{{Name: "status", ContainerPort: ingress.StatusPort, Protocol: corev1.ProtocolTCP}}
	// There is no liveness probe, because an Envoy that restarts while the replicas are down has no configuration.
	c.ReadinessProbe = &corev1.Probe{
		ProbeHandler:     corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt32(ingress.StatusPort), Path: ingress.ReadyPath}},
		PeriodSeconds:    2,
		TimeoutSeconds:   3,
		SuccessThreshold: 1,
		FailureThreshold: 3,
	}
	// Envoy exits at once on SIGTERM, so it gets that signal only after the drain.
	c.Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: int64(b.drainSeconds)}}}
	c.Resources = b.resources
	return c
}
