package main

import (
	"fmt"
	"strings"

	"github.com/federator/federator/deploy"
)

const (
	gatewayName = "federator-gateway"
	// hasGateway does not read gateway without a network, because helm upgrade --reuse-values
	// omits the defaults that an earlier chart lacked.
	hasGateway = "and $.Values.network (gt (int $.Values.gateway.replicas) 0)"
	hostPorts  = `eq (include "federator.expose" $) "hostport"`
)

// gatewayTemplates returns the templates of the gateway's objects, by "KIND NAME". The objects are
// optional, and also depend on whether they use host ports.
func gatewayTemplates() (map[string]string, error) {
	balanced, err := renderLines(deploy.Values{Network: "example", Expose: "pod"})
	if err != nil {
		return nil, err
	}
	onHosts, err := renderLines(deploy.Values{Network: "example", Expose: "hostport"})
	if err != nil {
		return nil, err
	}
	templates := map[string]string{}
	for id, lines := range balanced {
		if !strings.HasSuffix(id, " "+gatewayName) {
			continue
		}
		template := conditional(hostPorts, "", strings.Join(lines, ""))
		if onHosts[id] != nil {
			if template, err = merge(lines, diff(lines, onHosts[id], hostPorts)); err != nil {
				return nil, fmt.Errorf("%s: %w", id, err)
			}
		}
		templates[id] = conditional(hasGateway, template, "")
	}
	return templates, nil
}

// gatewayDefaults returns the default of the value gateway, from the gateway's Deployment.
func gatewayDefaults(deployment object) object {
	repository, tag, _ := strings.Cut(fmt.Sprint(get(deployment, container+"image")), ":")
	return object{
		"replicas":           get(deployment, "spec replicas"),
		"image":              object{"repository": repository, "tag": tag, "digest": "", "pullPolicy": get(deployment, container+"imagePullPolicy")},
		"resources":          get(deployment, container+"resources"),
		"serviceAnnotations": object{},
		"podAnnotations":     object{},
		"affinity":           object{},
	}
}
