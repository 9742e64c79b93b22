package deploy

import (
	"strconv"

	"github.com/federator/federator/mesh/inject"
)

// sidecarComponents returns the kustomize components of sidecars.
func (v Values) sidecarComponents() []string {
	if !v.Sidecars.Enabled {
		return nil
	}
	components := []string{"sidecars"}
	if v.Sidecars.UsesCNI() {
		components = append(components, "sidecars-cni")
	}
	if v.Sidecars.HostNetwork {
		components = append(components, "sidecars-hostnetwork")
	}
	return components
}

// fillSidecars puts the settings of sidecars into the objects.
func (v Values) fillSidecars(objects []object) {
	if !v.Sidecars.Enabled {
		return
	}
	replica := named(at(find(objects, "StatefulSet", name), "spec", "template", "spec")["containers"], name)
	named(replica["env"], inject.EnvoyImageVariable)["value"] = v.Sidecars.EnvoyImage
	port := v.Sidecars.Port()
	named(replica["env"], inject.WebhookPortVariable)["value"] = strconv.Itoa(port)
	named(replica["ports"], "webhook")["containerPort"] = int64(port)
	admitted := at(find(objects, "NetworkPolicy", inject.ServiceName), "spec")["ingress"].([]any)[0].(object)
	admitted["ports"].([]any)[0].(object)["port"] = int64(port)
	for _, webhook := range find(objects, "MutatingWebhookConfiguration", inject.ConfigurationName)["webhooks"].([]any) {
		at(webhook.(object), "clientConfig", "service")["namespace"] = v.Namespace
		exempt := at(webhook.(object), "namespaceSelector")["matchExpressions"].([]any)[0].(object)
		exempt["values"] = []any{"kube-system", v.Namespace}
	}
}

// named returns the element of a list that has a name, or nil.
func named(list any, name string) object {
	for _, element := range list.([]any) {
		if o := element.(object); o["name"] == name {
			return o
		}
	}
	return nil
}
