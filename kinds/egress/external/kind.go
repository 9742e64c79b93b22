package external

import (
	"fmt"
	"strconv"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/yamlfile"
	"github.com/federator/federator/kinds"
)

// Declaration declares the kind. Operators apply the services of machines. Those of pods stay in their cluster.
func Declaration() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[Spec]{
		Info: kinds.Info{
			Name:       string(Kind),
			Plural:     "externalservices",
			Aliases:    []string{"extsvc"},
			Namespaced: true,
			Role:       catalog.RoleOperator,
			Protocol:   raftprotocol.Machines,
			Kubernetes: kinds.Resource{Component: kindindex.Sidecars},
		},
		Required: []string{"hosts", "ports"},
		Validate: func(_ string, s Spec) []error { return append(s.Validate(), s.validateExpiry(time.Now())...) },
		Read:     readDocument,
		Export:   fixFaultEnd,
		Columns: []kinds.Column[Spec]{
			{Heading: "HOSTS", Value: func(s Spec) string { return kinds.Commas(s.Hosts, "") }},
			{Heading: "PORTS", Value: portsCell},
		},
	})
}

func portsCell(s Spec) string {
	var ports []string
	for _, p := range s.Ports {
		text := fmt.Sprintf("%d/%s", p.Port, p.Protocol)
		if p.TLS != nil {
			text += fmt.Sprintf("->%d/TLS", p.Target())
		}
		ports = append(ports, text)
	}
	return kinds.Commas(ports, "")
}

// readDocument accepts certificates, which are longer than other texts.
func readDocument(d *kinds.Document) (s Spec) {
	var texts []*yaml.Node
	authorities := func(port int) *yaml.Node {
		return kinds.Locate(d.Spec, []string{"ports", strconv.Itoa(port), "tls", "caCertificates"})
	}
	for i := range kinds.Locate(d.Spec, []string{"ports"}).Content {
		texts = append(texts, authorities(i))
	}
	d.DecodeWithLongTexts(&s, texts)
	if via := yamlfile.ValueOf(d.Spec, "via"); d.OK() && via != nil && s.Via == "" {
		d.Fail(via, "spec.via is empty, so the calls would leave directly; name an EgressGateway, or remove the key")
	}
	for i, p := range s.Ports {
		if !d.OK() {
			break
		}
		if tls := yamlfile.ValueOf(kinds.Locate(d.Spec, []string{"ports", strconv.Itoa(i)}), "tls"); tls != nil && p.TLS == nil {
			d.Fail(tls, `spec.ports[%d].tls: expected fields, found nothing; write "tls: {}" to start TLS with the defaults`, i)
		}
		if p.TLS != nil && p.TLS.CACertificates != "" {
			p.TLS.CACertificates = authorities(i).Value
		}
	}
	return s
}
