package kinds

import (
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/ingress/edgepolicy"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/strictyaml"
)

func edgePolicy() *Kind {
	return Declare(Declaration[edgepolicy.Policy]{
		Info: Info{
			Name:        string(edgepolicy.Kind),
			Plural:      edgepolicy.Plural,
			Aliases:     []string{"edgepol"},
			Namespaced:  true,
			DottedNames: true,
			Role:        catalog.RoleOperator,
			Protocol:    traffic.IngressProtocol,
		},
		Required: []string{"targetRefs"},
		Validate: func(_ string, p edgepolicy.Policy) []error { return p.Validate() },
		Read:     readEdgePolicy,
		Columns:  []Column[edgepolicy.Policy]{{"TARGETS", edgeTargets}, {"SETTINGS", edgeSections}},
	})
}

func edgeTargets(p edgepolicy.Policy) string {
	var names []string
	for _, t := range p.TargetRefs {
		names = append(names, strings.TrimSuffix(strings.ToLower(t.Kind)+"/"+t.Name+"/"+t.SectionName, "/"))
	}
	return commas(names, "")
}

func edgeSections(p edgepolicy.Policy) string {
	var names []string
	for _, section := range p.Sections() {
		names = append(names, string(section))
	}
	return commas(names, "")
}

// readEdgePolicy replaces each file of API keys with their digests, so that no key leaves this machine.
func readEdgePolicy(d *Document) (p edgepolicy.Policy) {
	d.decodeEdgePolicy(&p)
	if !d.OK() || p.APIKeys == nil {
		return p
	}
	for i := range p.APIKeys.Sources {
		source, at := &p.APIKeys.Sources[i], fmt.Sprintf("apiKeys.sources[%d]", i)
		if source.Secret != "" {
			d.warn(traffic.FieldErrorf(at+".secret", "Secrets exist only in Kubernetes; with federator apply, use file or digests"))
		}
		if source.File == "" || source.Secret != "" || len(source.Digests) > 0 {
			continue
		}
		data, err := d.readFile(source.File)
		if err == nil {
			source.Digests, err = edgepolicy.DigestsOfFile(data)
		}
		if err != nil {
			d.report(traffic.FieldErrorf(at+".file", "%v", err))
			break
		}
		source.File = ""
	}
	return p
}

// decodeEdgePolicy hides key sets and certificates from the decoder, because they are longer than [strictyaml.MaxText].
func (d *Document) decodeEdgePolicy(p *edgepolicy.Policy) {
	texts := map[*yaml.Node]string{}
	jwksField := func(provider int, name string) *yaml.Node {
		return locate(d.Spec, []string{"jwt", "providers", strconv.Itoa(provider), "jwks", name})
	}
	for i := range locate(d.Spec, []string{"jwt", "providers"}).Content {
		for _, n := range []*yaml.Node{jwksField(i, "inline"), jwksField(i, "caCertificates")} {
			if len(n.Value) > strictyaml.MaxText {
				texts[n], n.Value = n.Value, "long text"
			}
		}
	}
	d.Decode(d.Spec, "spec", p)
	for n, text := range texts {
		n.Value = text
	}
	if !d.OK() || p.JWT == nil {
		return
	}
	for i := range p.JWT.Providers {
		jwks := &p.JWT.Providers[i].JWKS
		if jwks.Inline != "" {
			jwks.Inline = jwksField(i, "inline").Value
		}
		if jwks.CACertificates != "" {
			jwks.CACertificates = jwksField(i, "caCertificates").Value
		}
	}
}
