package deploy

import (
	"errors"
	"fmt"
	"strings"

	"github.com/federator/federator/catalog"
)

const (
	gatewayName = "federator-gateway"
	// networkAnnotation restarts the replicas' pods when their network changes before they have joined.
	networkAnnotation = "federator.dev/network"
)

// hasGateway reports whether the manifests include gateways.
func (v Values) hasGateway() bool { return v.Network != "" && !v.NoGateway }

// validateNetwork reports all invalid values of the network and its gateways.
func (v Values) validateNetwork() error {
	switch {
	case v.Network == "" && (v.NoGateway || v.GatewayReplicas != 0 || v.GatewayImage != ""):
		return errors.New("--gateway-replicas and --gateway-image require --network; pass --network default for the network of a federation that names none")
	case v.Network == "":
		return nil
	case v.NoGateway && v.GatewayImage != "":
		return errors.New("--gateway-image cannot be combined with --gateway-replicas 0, which installs no gateway")
	}
	errs := []error{catalog.ValidateLabel("network", v.Network)}
	if v.GatewayReplicas < 0 || v.GatewayReplicas > maxGateways {
		errs = append(errs, fmt.Errorf("gateway replicas: expected 0 to %d, found %d", maxGateways, v.GatewayReplicas))
	}
	if strings.ContainsAny(v.GatewayImage, " \t\n") {
		errs = append(errs, fmt.Errorf("gateway image: expected NAME:TAG or NAME@DIGEST, found %q", v.GatewayImage))
	}
	return errors.Join(errs...)
}

// maxGateways leaves room in a region's pool for the pods that a rolling update has replaced.
const maxGateways = catalog.MaxGateways / 2

// networkComponents returns the kustomize components of the network and its gateways.
func (v Values) networkComponents() []string {
	switch {
	case v.Network == "":
		return nil
	case v.NoGateway:
		return []string{"network"}
	case v.Expose == "hostport":
		return []string{"network", "gateway", "gateway-hostport"}
	}
	return []string{"network", "gateway", "gateway-loadbalancer"}
}

// fillNetwork puts the values of the network and its gateways into the objects.
func (v Values) fillNetwork(objects []object) {
	if v.Network != "" {
		at(find(objects, "ConfigMap", name), "data")["network"] = v.Network
		at(find(objects, "StatefulSet", name), "spec", "template", "metadata", "annotations")[networkAnnotation] = v.Network
	}
	if !v.hasGateway() {
		return
	}
	v.fillEnvoys(at(find(objects, "Deployment", gatewayName), "spec"), v.GatewayReplicas, v.GatewayImage)
}

// fillEnvoys sets the size and the images of a Deployment of gateways. A zero value keeps that of the manifest.
func (v Values) fillEnvoys(spec object, replicas int, envoyImage string) {
	if replicas > 0 {
		spec["replicas"] = int64(replicas)
	}
	for _, list := range []string{"initContainers", "containers"} {
		for _, c := range at(spec, "template", "spec")[list].([]any) {
			if container := c.(object); container["name"] != "envoy" {
				container["image"] = v.Image
			} else if envoyImage != "" {
				container["image"] = envoyImage
			}
		}
	}
}
