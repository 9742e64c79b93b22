package deploy

import (
	"maps"
	"slices"
	"strconv"
)

const (
	// sharedService is the one LoadBalancer Service of the expose mode shared-loadbalancer.
	sharedService = "federator-replicas"
	// firstSharedPort is its port for the first pod. The other pods have the ports after it.
	firstSharedPort = 7450
)

// withSharedPorts gives the shared Service, if there is one, a port for each replica. A Service
// cannot be without ports, so a paused installation omits it.
func (v Values) withSharedPorts(objects []object) []object {
	service := find(objects, "Service", sharedService)
	if service == nil {
		return objects
	}
	if v.Replicas == 0 {
		return slices.DeleteFunc(objects, func(o object) bool { return nameOf(o) == sharedService })
	}
	template := at(service, "spec")["ports"].([]any)[0].(object)
	ports := make([]any, v.Replicas)
	for n := range ports {
		port := maps.Clone(template)
		port["name"], port["port"] = name+"-"+strconv.Itoa(n), int64(firstSharedPort+n)
		ports[n] = port
	}
	at(service, "spec")["ports"] = ports
	delete(at(service, "spec"), "selector") // looking for it has created an empty one
	return objects
}
