package deploy

import (
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/mesh/inject"
)

// NodeNamespaceVariable names the replicas' namespace to the pods of the DaemonSet, and so turns on their node daemon.
const NodeNamespaceVariable = "FEDERATOR_REPLICAS_NAMESPACE"

// nodeComponents returns the kustomize components of the node daemon. They must follow those of sidecars.
func (v Values) nodeComponents() []string {
	switch {
	case !v.NodeDaemon:
		return nil
	case v.Sidecars.UsesCNI(): // sidecars-cni has added the DaemonSet
		return []string{"node-daemon"}
	}
	return []string{"node", "node-daemon"}
}

// fillNode puts the settings of the DaemonSet into the objects.
func (v Values) fillNode(objects []object) {
	daemons := find(objects, "DaemonSet", kubenames.NodeDaemon)
	if daemons == nil {
		return
	}
	pod := at(daemons, "spec", "template", "spec")
	container := named(pod["containers"], name)
	container["image"] = v.Image
	dirs := map[string]string{inject.ConfigVolume: v.Sidecars.CNIConfigDir, inject.BinaryVolume: v.Sidecars.CNIBinaryDir}
	for volume, dir := range dirs {
		if dir != "" {
			at(named(pod["volumes"], volume), "hostPath")["path"] = dir
		}
	}
	if v.NodeDaemon {
		named(container["env"], NodeNamespaceVariable)["value"] = v.Namespace
		for _, kind := range []string{"Role", "RoleBinding"} {
			at(find(objects, kind, kubenames.NodeDaemon), "metadata")["namespace"] = v.Namespace
		}
	}
}
