package kinds

import (
	"fmt"
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/strictyaml"
)

func externalService() *Kind {
	return Declare(Declaration[external.Spec]{
		Info: Info{
			Name:       string(external.Kind),
			Plural:     external.Plural,
			Aliases:    []string{"extsvc"},
			Namespaced: true,
			Role:       catalog.RoleOperator,
		},
		Required: []string{"hosts", "ports"},
		Validate: func(_ string, s external.Spec) []error { return s.Validate() },
		Read:     readExternalService,
		Columns: []Column[external.Spec]{
			{"HOSTS", func(s external.Spec) string { return commas(s.Hosts, "") }},
			{"PORTS", externalPorts},
		},
	})
}

func externalPorts(s external.Spec) string {
	var ports []string
	for _, p := range s.Ports {
		text := fmt.Sprintf("%d/%s", p.Port, p.Protocol)
		if p.TLS != nil {
			text += fmt.Sprintf("->%d/TLS", p.Target())
		}
		ports = append(ports, text)
	}
	return commas(ports, "")
}

// readExternalService hides certificates from the decoder, because they are longer than [strictyaml.MaxText].
func readExternalService(d *Document) (s external.Spec) {
	texts := map[*yaml.Node]string{}
	authorities := func(port int) *yaml.Node {
		return locate(d.Spec, []string{"ports", strconv.Itoa(port), "tls", "caCertificates"})
	}
	for i := range locate(d.Spec, []string{"ports"}).Content {
		if n := authorities(i); len(n.Value) > strictyaml.MaxText {
			texts[n], n.Value = n.Value, "long text"
		}
	}
	d.Decode(d.Spec, "spec", &s)
	for n, text := range texts {
		n.Value = text
	}
	for i, p := range s.Ports {
		if !d.OK() {
			break
		}
		if tls := strictyaml.ValueOf(locate(d.Spec, []string{"ports", strconv.Itoa(i)}), "tls"); tls != nil && p.TLS == nil {
			d.Fail(tls, `spec.ports[%d].tls: expected fields, found nothing; write "tls: {}" to start TLS with the defaults`, i)
		}
		if p.TLS != nil && p.TLS.CACertificates != "" {
			p.TLS.CACertificates = authorities(i).Value
		}
	}
	return s
}
