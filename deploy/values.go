package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/inject"
)

// Values are the settings that differ between clusters.
type Values struct {
	// Region and Cluster are those of the replicas.
	Region, Cluster string
	// Namespace is where they run. Default "federator-system".
	Namespace string
	// Image is the container image. The default is that of this release, or in an unpublished build the name from "make image".
	Image string
	// Replicas is the number of pods, from 1 to 9. Default 3.
	Replicas int
	// Paused scales the StatefulSet to zero. Replicas is then ignored.
	Paused bool
	// StorageClass of their disks. Empty means the cluster's default.
	StorageClass string
	// Ephemeral uses no persistent disks. It is for tests.
	Ephemeral bool
	// Expose is pod, hostport, loadbalancer or shared-loadbalancer. Default "pod".
	Expose string
	// ServiceMonitor adds one for the Prometheus operator.
	ServiceMonitor bool
	// TrustDomain and RecoveryRecipient must be set together. They make the first pod create
	// the trust domain.
	TrustDomain, RecoveryRecipient string
	// CreateBefore is the date or time from which they are ignored. They require it.
	CreateBefore string
	// Network names the cluster's network and adds gateways. It also makes "shared-loadbalancer"
	// the default of Expose. Empty means the default network, without gateways.
	Network string
	// NoGateway omits the gateways, for a cluster that uses those of another cluster in its network.
	NoGateway bool
	// GatewayReplicas is the number of gateways. Default 2.
	GatewayReplicas int
	// GatewayImage is the image of Envoy. Empty means the official image.
	GatewayImage string
	// Sidecars adds the webhook that injects sidecars, with its permissions.
	Sidecars inject.Installation
	// NodeDaemon adds the daemon that sees, moves and rescues the connections of pods on each node.
	NodeDaemon bool
	// Ingress adds the controller that runs Gateways, with its permissions.
	Ingress ingress.Installation
	// Egress adds the Envoys of egress gateways.
	Egress gateway.Installation
	// OpenShift omits the fixed user and group IDs of the pods, because OpenShift assigns them.
	OpenShift bool
}

// The bounds of [Values.Replicas].
const (
	minReplicas = 1
	maxReplicas = 9
)

// withDefaults fills in what was left out.
func (v Values) withDefaults() Values {
	v.Namespace = cmp.Or(v.Namespace, defaultNamespace)
	v.Image = cmp.Or(v.Image, version.Image())
	v.Replicas = cmp.Or(v.Replicas, 3)
	if v.Paused {
		v.Replicas = 0
	}
	if v.Expose == "" && v.Network != "" {
		v.Expose = "shared-loadbalancer"
	}
	v.Expose = cmp.Or(v.Expose, "pod")
	return v
}

// validate reports all invalid values. Call withDefaults first.
func (v Values) validate() error {
	var errs []error
	errs = append(errs, catalog.ValidateLabel("region", v.Region), catalog.ValidateCluster(v.Cluster), catalog.ValidateLabel("namespace", v.Namespace))
	if !v.Paused && (v.Replicas < minReplicas || v.Replicas > maxReplicas) {
		errs = append(errs, fmt.Errorf("replicas: expected %d to %d, found %d", minReplicas, maxReplicas, v.Replicas))
	}
	switch v.Expose {
	case "pod", "hostport", "loadbalancer", "shared-loadbalancer":
	default:
		errs = append(errs, fmt.Errorf("expose: expected pod, hostport, loadbalancer or shared-loadbalancer, found %q", v.Expose))
	}
	if strings.ContainsAny(v.Image, " \t\n") {
		errs = append(errs, fmt.Errorf("image: expected NAME:TAG or NAME@DIGEST, found %q", v.Image))
	}
	if v.Ephemeral && v.StorageClass != "" {
		errs = append(errs, errors.New("--storage-class cannot be combined with --ephemeral"))
	}
	if (v.TrustDomain == "") != (v.RecoveryRecipient == "") {
		errs = append(errs, errors.New("creating a trust domain requires both its name and a recovery recipient; create a recovery key with federator recovery-key FILE"))
	}
	return errors.Join(append(errs, v.validateCreateBefore(), v.validateNetwork(), v.Sidecars.Validate(), v.Ingress.Validate(), v.Egress.Validate())...)
}

func (v Values) validateCreateBefore() error {
	switch {
	case v.TrustDomain != "" && v.CreateBefore == "":
		return errors.New("--trust-domain requires --create-before: pass tomorrow's date, " +
			"so that a cluster that is rebuilt from these manifests creates no second federation")
	case v.TrustDomain == "" && v.CreateBefore != "":
		return errors.New("--create-before requires --trust-domain")
	}
	_, err := kubenames.FoundingExpired(map[string]string{kubenames.CreateBeforeKey: v.CreateBefore}, time.Time{})
	return err
}

// components returns the kustomize components that the values require.
func (v Values) components() []string {
	var out []string
	if v.Egress.Enabled {
		out = append(out, "egress")
	}
	if v.Ingress.Enabled {
		out = append(out, "ingress")
	}
	if v.Ephemeral {
		out = append(out, "emptydir")
	}
	if v.Expose != "pod" {
		out = append(out, v.Expose)
	}
	if v.ServiceMonitor {
		out = append(out, "servicemonitor")
	}
	out = append(out, v.sidecarComponents()...)
	out = append(out, v.nodeComponents()...)
	return append(out, v.networkComponents()...)
}
