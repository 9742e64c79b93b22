package defaults

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/precedence"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
)

// maxInvalid limits the reason for which a policy is invalid, in characters.
const maxInvalid = 500

// Object is a decoded policy of either kind. It is never changed. A section that the policy lacks is nil.
type Object struct {
	traffic.Origin
	precedence.Reach
	MTLS   *MTLS
	Access *access.Object
	// Traffic has the sections traffic and telemetry.
	Traffic *traffic.Object
	// Egress is an egress.Policy.
	Egress json.RawMessage
	// Invalid says what is wrong with the policy. Its sections then refuse everything that they could refuse.
	Invalid string

	// spec is the policy's own JSON, without what a cluster stores beside it.
	spec json.RawMessage
}

// StoredKinds returns the kinds of replicated objects that [Decode] reads.
func StoredKinds() []string {
	return []string{
		FederationPolicy.StoredAs(), FederationPolicy.StoredFromClusterAs(),
		NamespacePolicy.StoredAs(), NamespacePolicy.StoredFromClusterAs(),
	}
}

// Decode reads a replicated object. Its name is NAME or NAMESPACE/NAME, after CLUSTER/ for the copy of a Kubernetes object.
// It returns nil for another kind, and for a malformed name.
func Decode(storedAs, name string, spec []byte) *Object {
	for _, kind := range [...]traffic.Kind{FederationPolicy, NamespacePolicy} {
		fromCluster := storedAs == kind.StoredFromClusterAs()
		if !fromCluster && storedAs != kind.StoredAs() {
			continue
		}
		o := &Object{Origin: traffic.Origin{Kind: kind, Name: name}}
		if fromCluster {
			o.Cluster, o.Name, _ = strings.Cut(o.Name, "/")
		}
		if kind == NamespacePolicy {
			o.Namespace, o.Name, _ = strings.Cut(o.Name, "/")
		}
		switch {
		case o.Name == "" || fromCluster && o.Cluster == "" || kind == NamespacePolicy && o.Namespace == "":
			return nil
		case kind == NamespacePolicy:
			o.decodeNamespace(spec)
		default:
			o.decodeFederation(spec)
		}
		return o
	}
	return nil
}

func (o *Object) decodeNamespace(data []byte) {
	spec, err := unmarshal[Namespace](o, data)
	o.MTLS = &spec.MTLS
	o.Final = spec.Final
	if o.fails(err, spec.Validate()) {
		o.MTLS = &MTLS{Mode: Strict}
	}
}

func (o *Object) decodeFederation(data []byte) {
	spec, err := unmarshal[struct {
		Federation
		Egress json.RawMessage `json:"egress"`
	}](o, data)
	o.Reach = spec.Reach
	o.MTLS = spec.MTLS
	if string(spec.Egress) != "null" {
		o.Egress = spec.Egress
	}
	invalid := o.fails(err, spec.Validate())
	if spec.Access != nil {
		o.Access = &access.Object{Origin: o.Origin, Policy: *spec.Access, Default: &o.Reach, Invalid: o.Invalid}
	}
	switch {
	case invalid:
		o.failClosed()
	case spec.Traffic != nil || spec.Telemetry != nil:
		o.Traffic = &traffic.Object{Origin: o.Origin, Default: &o.Reach}
		if spec.Traffic != nil {
			o.Traffic.Policy = spec.Traffic.policy()
		}
		if spec.Telemetry != nil {
			o.Traffic.Telemetry = &traffic.Telemetry{TelemetrySettings: *spec.Telemetry}
		}
	}
}

// failClosed removes everything that an invalid policy allows.
func (o *Object) failClosed() {
	if len(o.Regions) == 0 {
		o.Regions = nil
	}
	if o.MTLS != nil {
		o.MTLS = &MTLS{Mode: Strict}
	}
	if o.Access != nil {
		o.Access.Policy = access.Policy{DefaultDeny: true, DryRun: o.Access.Policy.DryRun}
	}
}

func (o *Object) fails(decoding error, validation []error) bool {
	if decoding != nil {
		validation = []error{errors.New("cannot decode the policy: " + decoding.Error())}
	}
	if len(validation) > 0 {
		o.Invalid = brief.Characters(validation[0].Error(), maxInvalid)
	}
	return o.Invalid != ""
}

// unmarshal reads as much as it can. An unknown field is an error, because it may restrict something.
func unmarshal[T any](o *Object, data []byte) (T, error) {
	var stored traffic.FromCluster[T]
	var into any = &stored.Spec
	if o.Cluster != "" {
		into = &stored
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(into)
	o.spec, _ = json.Marshal(stored.Spec) // it was decoded from JSON
	return stored.Spec, err
}
