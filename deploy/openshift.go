package deploy

import "github.com/federator/federator/ingress"

// fillOpenShift removes the fixed IDs, which OpenShift's default SecurityContextConstraints refuse. The DaemonSet
// keeps running as root, because those constraints do not apply in kube-system.
func (v Values) fillOpenShift(objects []object) {
	if !v.OpenShift {
		return
	}
	for _, o := range objects {
		if kindOf(o) != "StatefulSet" && kindOf(o) != "Deployment" {
			continue
		}
		pod := at(o, "spec", "template", "spec")
		for _, field := range []string{"runAsUser", "runAsGroup", "fsGroup"} {
			delete(at(pod, "securityContext"), field)
		}
		if nameOf(o) == ingress.ComponentName {
			named(named(pod["containers"], name)["env"], ingress.OpenShiftVariable)["value"] = "true"
		}
	}
}
