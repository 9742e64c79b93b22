package deploy

import "github.com/federator/federator/ingress"

// fillIngress puts the settings of ingress into the objects.
func (v Values) fillIngress(objects []object) {
	if !v.Ingress.Enabled {
		return
	}
	controller := named(at(find(objects, "Deployment", ingress.ComponentName), "spec", "template", "spec")["containers"], name)
	controller["image"] = v.Image
	named(controller["env"], ingress.EnvoyImageVariable)["value"] = v.Ingress.EnvoyImage
}
