package gateway

import (
	"cmp"
	"strconv"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/kinds"
)

const (
	// Kind is the kind in files, and StoredAs that of the replicated objects.
	Kind                        = "EgressGateway"
	StoredAs catalog.ObjectKind = "egressgateway"
	// CopiedAs is the kind of the copies of Kubernetes objects. Their names are CLUSTER/NAME.
	CopiedAs catalog.ObjectKind = "clusteregressgateway"
	// GrantsKind is that of the records of package grants.
	GrantsKind catalog.ObjectKind = "egressgrants"
)

// Declaration declares the kind. One object holds for all regions, so its Kubernetes resource has no namespace.
func Declaration() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[Spec]{
		Info: kinds.Info{
			Name:       Kind,
			Plural:     "egressgateways",
			StoredAs:   StoredAs,
			Role:       catalog.RoleAdmin,
			Protocol:   raftprotocol.Defaults,
			Kubernetes: kinds.Resource{Component: kindindex.Core, CopiedAs: CopiedAs},
		},
		Required: []string{"namespaces", "regions"},
		Validate: func(name string, s Spec) []error {
			return append(kinds.SplitErrors(catalog.ValidateLabel("name", name)), s.Validate()...)
		},
		Columns: []kinds.Column[Spec]{
			{Heading: "NAMESPACES", Value: func(s Spec) string { return kinds.Commas(s.Namespaces, "") }},
			{Heading: "REGIONS", Value: regionsCell},
			{Heading: "FAILOVER", Value: func(s Spec) string { return strconv.FormatBool(s.Failover) }},
			{Heading: "SERVICE", Value: func(s Spec) string { return cmp.Or(s.Service, DefaultService) }},
		},
	})
}

func regionsCell(s Spec) string {
	var names []string
	for _, r := range s.Regions {
		names = append(names, r.Name)
	}
	return kinds.Commas(names, "")
}
