package deploy

import (
	"github.com/federator/federator/internal/sidecar/inject"
)

// sidecarComponents returns the kustomize components of sidecars.
func (v Values) sidecarComponents() []string {
	switch {
	case v.Sidecars.UsesCNI():
		return []string{"sidecars", "sidecars-cni"}
	case v.Sidecars.Enabled:
		return []string{"sidecars"}
	}
	return nil
}

// fillSidecars puts the settings of sidecars into the objects.
func (v Values) fillSidecars(objects []object) {
	if !v.Sidecars.Enabled {
		return
	}
	replica := named(at(find(objects, "StatefulSet", name), "spec", "template", "spec")["containers"], name)
	named(replica["env"], inject.EnvoyImageVariable)["value"] = v.Sidecars.EnvoyImage
	for _, webhook := range find(objects, "MutatingWebhookConfiguration", inject.ConfigurationName)["webhooks"].([]any) {
		at(webhook.(object), "clientConfig", "service")["namespace"] = v.Namespace
		exempt := at(webhook.(object), "namespaceSelector")["matchExpressions"].([]any)[0].(object)
		exempt["values"] = []any{"kube-system", v.Namespace}
	}
	if !v.Sidecars.UsesCNI() {
		return
	}
	daemon := at(find(objects, "DaemonSet", inject.DaemonSetName), "spec", "template", "spec")
	named(daemon["containers"], name)["image"] = v.Image
	dirs := map[string]string{inject.ConfigVolume: v.Sidecars.CNIConfigDir, inject.BinaryVolume: v.Sidecars.CNIBinaryDir}
	for volume, dir := range dirs {
		if dir != "" {
			at(named(daemon["volumes"], volume), "hostPath")["path"] = dir
		}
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
