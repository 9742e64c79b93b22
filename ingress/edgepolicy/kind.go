package edgepolicy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds"
)

// Declaration declares the kind.
func Declaration() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[Policy]{
		Info: kinds.Info{
			Name:        string(Kind),
			Plural:      Plural,
			Aliases:     []string{"edgepol"},
			Namespaced:  true,
			DottedNames: true,
			Role:        catalog.RoleOperator,
			Protocol:    raftprotocol.Ingress,
			Values:      kindindex.EdgeValues,
			MaxSpec:     1 << 20, // room for 20,000 IPv6 networks
			Kubernetes:  kinds.Resource{Component: kindindex.Ingress},
			Ingress:     kinds.IngressProvisions,
		},
		Required: []string{"targetRefs"},
		Validate: func(_ string, p Policy) []error { return p.Validate() },
		Default:  (*Policy).writeOutDefaults,
		Read:     readDocument,
		Print:    printStored,
		Columns:  []kinds.Column[Policy]{{Heading: "TARGETS", Value: targetsCell}, {Heading: "SETTINGS", Value: sectionsCell}},
	})
}

// Decode reads the spec of an operator's or a cluster's policy. A field of a later release may restrict something, so it
// makes the policy invalid. Such a policy keeps only its targets, whose requests then fail.
func Decode(origin traffic.Origin, data []byte) *traffic.Object {
	spec := &Policy{}
	policy := &traffic.Object{Origin: origin, Spec: spec}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(spec); err != nil {
		var readable struct{ TargetRefs []TargetRef }
		_ = json.Unmarshal(data, &readable) // without targets, it protects nothing that could fail
		*spec = Policy{TargetRefs: readable.TargetRefs}
		policy.Invalid = "this release of federator cannot read the policy: " + err.Error()
	}
	spec.keepOldDefaults()
	return policy
}

func targetsCell(p Policy) string {
	var names []string
	for _, t := range p.TargetRefs {
		names = append(names, strings.TrimSuffix(strings.ToLower(t.Kind)+"/"+t.Name+"/"+t.SectionName, "/"))
	}
	return kinds.Commas(names, "")
}

func sectionsCell(p Policy) string {
	names := lists.Map(p.Sections(), func(section Section) string { return string(section) })
	return kinds.Commas(names, "")
}

// readDocument replaces each file of API keys with their digests, so that no key leaves this machine.
func readDocument(d *kinds.Document) (p Policy) {
	decodeDocument(d, &p)
	if d.OK() {
		d.Warn(p.ExternalAuth.Warnings("externalAuth")...)
	}
	if !d.OK() || p.APIKeys == nil {
		return p
	}
	for i := range p.APIKeys.Sources {
		source := &p.APIKeys.Sources[i]
		at := fmt.Sprintf("apiKeys.sources[%d]", i)
		if source.Secret != "" {
			d.Warn(traffic.FieldErrorf(at+".secret", "Secrets exist only in Kubernetes; with federator apply, use file or digests"))
		}
		if source.File == "" || source.Secret != "" || len(source.Digests) > 0 {
			continue
		}
		data, err := d.ReadFile(source.File)
		if err == nil {
			source.Digests, err = DigestsOfFile(data)
		}
		if err != nil {
			d.Report(traffic.FieldErrorf(at+".file", "%v", err))
			break
		}
		source.File = ""
	}
	return p
}

// decodeDocument accepts key sets and certificates, which are longer than other texts.
func decodeDocument(d *kinds.Document, p *Policy) {
	var texts []*yaml.Node
	jwksField := func(provider int, name string) *yaml.Node {
		return kinds.Locate(d.Spec, []string{"jwt", "providers", strconv.Itoa(provider), "jwks", name})
	}
	for i := range kinds.Locate(d.Spec, []string{"jwt", "providers"}).Content {
		texts = append(texts, jwksField(i, "inline"), jwksField(i, "caCertificates"))
	}
	d.DecodeWithLongTexts(p, texts)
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
