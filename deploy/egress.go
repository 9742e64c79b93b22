package deploy

import "github.com/federator/federator/kinds/egress/gateway"

// fillEgress puts the settings of the egress gateway into the objects.
func (v Values) fillEgress(objects []object) {
	if !v.Egress.Enabled {
		return
	}
	spec := at(find(objects, "Deployment", gateway.Account), "spec")
	v.fillEnvoys(spec, v.Egress.Replicas, v.Egress.EnvoyImage)
	nodeLabels, _ := v.Egress.NodeLabels() // the values are valid
	for key, value := range nodeLabels {
		at(spec, "template", "spec", "nodeSelector")[key] = value
	}
}
