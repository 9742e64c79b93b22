package access

import (
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
)

// The kinds that this package reads. An admin's MTLSPolicy is a catalog.MTLS instead.
const (
	AccessPolicy traffic.Kind = "AccessPolicy"
	MTLSPolicy   traffic.Kind = "MTLSPolicy"
)

// Policy is the spec of an AccessPolicy, which says who may call the services of its namespace.
//
// +kubebuilder:validation:XValidation:rule="has(self.allow) || has(self.deny) || (has(self.defaultDeny) && self.defaultDeny)",message="expected allow rules, deny rules or defaultDeny: true"
type Policy struct {
	// TargetRefs are the services that the policy governs. Without them it governs every service
	// of the namespace.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	TargetRefs []TargetRef `json:"targetRefs,omitzero"`
	// DefaultDeny denies every request that no allow rule matches. Allow rules imply it.
	// +optional
	DefaultDeny bool `json:"defaultDeny,omitempty"`
	// Allow lists the requests that are allowed, in addition to those that other policies for the
	// service allow. All other requests are denied.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	Allow []Rule `json:"allow,omitzero"`
	// Deny lists the requests that are denied, even if an allow rule matches them.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	Deny []Rule `json:"deny,omitzero"`
	// PathParsing says how the servers read paths, for the paths in this policy's rules. Without it, a
	// path with an encoded slash or a semicolon matches every deny rule with paths, and no allow rule.
	// +optional
	PathParsing PathParsing `json:"pathParsing,omitzero" protocol:"11"`
	// DryRun reports what the policy would deny, and does not enforce it.
	// +optional
	DryRun bool `json:"dryRun,omitempty"`
}

// PathParsing says how a server reads the spellings of a path that servers disagree about.
type PathParsing struct {
	// PercentEncoding is DecodeSegments if the server splits a path at its slashes and then decodes each
	// segment once, so that %2F is part of a name. It is DecodePath if the server decodes the whole path
	// once, so that %2F separates segments.
	// +optional
	// +kubebuilder:validation:Enum=DecodeSegments;DecodePath
	PercentEncoding string `json:"percentEncoding,omitempty"`
	// Semicolons is Literal if a semicolon is part of a name. It is Parameters if the server ignores the
	// rest of the segment, as in /cart;jsessionid=1.
	// +optional
	// +kubebuilder:validation:Enum=Literal;Parameters
	Semicolons string `json:"semicolons,omitempty"`
}

// TargetRef names a service in the policy's namespace.
type TargetRef struct {
	// Group is the API group of the kind, and may be left out.
	// +optional
	// +kubebuilder:validation:Enum="";core;multicluster.x-k8s.io
	Group string `json:"group,omitempty"`
	// Kind is Service or ServiceImport. Both mean the same.
	// +required
	// +kubebuilder:validation:Enum=Service;ServiceImport
	Kind string `json:"kind"`
	// Name is the name of the service.
	// +required
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
}

// Rule matches the requests that meet all of its conditions. The entries of a list are alternatives.
//
// +kubebuilder:validation:XValidation:rule="has(self.callers) || has(self.exceptCallers) || has(self.ports) || has(self.methods) || has(self.paths) || has(self.grpcMethods)",message="expected at least one condition; callers: ['*'] matches every workload"
type Rule struct {
	// Name identifies the rule in explanations.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name,omitempty"`
	// Callers are workloads, each as NAMESPACE/ACCOUNT, NAMESPACE/*, a SPIFFE ID, or * for all.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Callers []Caller `json:"callers,omitzero"`
	// ExceptCallers are workloads that the rule does not match.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	ExceptCallers []Caller `json:"exceptCallers,omitzero"`
	// Ports are port numbers of the service, not those of its endpoints.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=65535
	Ports []uint32 `json:"ports,omitzero"`
	// Methods are HTTP methods in upper case. Every gRPC call is a POST. GET does not include HEAD.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:Pattern=`^[A-Z][-A-Z]{0,31}$`
	Methods []string `json:"methods,omitzero"`
	// Paths are HTTP paths without a query. A final /* matches the path before it and everything
	// below. Elsewhere, * stands for one segment.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^(/([-A-Za-z0-9._~:@!$&'()+,=]+|\*))*/?$`
	Paths []string `json:"paths,omitzero"`
	// GRPCMethods are gRPC methods, each as PACKAGE.SERVICE/METHOD or PACKAGE.SERVICE/*. In a rule
	// that also has paths, a request must match an entry of either list.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^/?[A-Za-z_][A-Za-z0-9_.]*/([A-Za-z_][A-Za-z0-9_]*|\*)$`
	GRPCMethods []string `json:"grpcMethods,omitzero"`
}

// Caller is NAMESPACE/ACCOUNT, NAMESPACE/*, the SPIFFE ID of a workload, or * for every workload.
//
// +kubebuilder:validation:MaxLength=600
// +kubebuilder:validation:Pattern=`^(\*|(spiffe://[a-z0-9._-]{1,255}/ns/[a-z0-9-]{1,63}/sa|[a-z0-9-]{1,63})/(\*|[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?))$`
type Caller string

// Stored is an AccessPolicy as it is stored. One from a cluster is wrapped in a traffic.FromCluster.
// A policy that fails validation is stored as it is, and denies every request to its targets.
type Stored struct {
	Policy `json:",inline"`
	// Invalid says why the rules could not be stored. See [Unusable].
	Invalid string `json:"invalid,omitempty"`
}

// Unusable returns what to store for a policy that is too large or cannot be decoded. p holds as much
// as is known. The result denies every request to the targets, or else to the whole namespace.
func Unusable(p Policy, reason string) Stored {
	s := Stored{Policy: Policy{DryRun: p.DryRun, DefaultDeny: true}, Invalid: brief.Characters(reason, maxInvalid)}
	if len(p.validateTargets()) == 0 {
		s.TargetRefs = p.TargetRefs
	}
	return s
}

// MTLS is the spec of an MTLSPolicy in Kubernetes. The policy has the name of its service.
type MTLS struct {
	// Ports are the names or numbers of the ports that require mTLS. Without them, all TCP ports do.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=63
	Ports []string `json:"ports,omitempty"`
	// Redirect sends the xDS clients of a plaintext port to a port that requires mTLS.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Redirect map[string]string `json:"redirect,omitempty"`
	// Callers are the workloads that may call this cluster's servers, each as NAMESPACE/ACCOUNT or
	// NAMESPACE/*. Without them, every workload may.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Callers []Caller `json:"callers,omitzero"`
}

// StoredMTLS is a cluster's MTLSPolicy as it is stored, wrapped in a traffic.FromCluster.
// catalog.Catalog.PrepareMTLS creates it.
type StoredMTLS struct {
	// Required is false until every cluster that exports the service offers mTLS. It then stays true.
	Required bool `json:"required,omitempty"`
	// Ports and Redirect are as in [MTLS], by number.
	Ports    []uint16          `json:"ports,omitempty"`
	Redirect map[uint16]uint16 `json:"redirect,omitempty"`
	Callers  []Caller          `json:"callers,omitempty"`
	// ServerIdentities and ServerPorts identify the servers while the service is not exported.
	ServerIdentities []string `json:"serverIdentities,omitempty"`
	ServerPorts      []uint16 `json:"serverPorts,omitempty"`
	// Pending says why the latest spec is not in effect yet.
	Pending string `json:"pending,omitempty"`
	// Invalid says what is wrong with the spec. The cluster's servers then deny every request.
	Invalid string `json:"invalid,omitempty"`
	// Removed is true after the object was deleted in Kubernetes. The requirement stays until an admin
	// runs "federator mtls delete".
	Removed bool `json:"removed,omitempty"`
}
