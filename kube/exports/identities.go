package exports

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
)

// IdentitiesAnnotation lists the service accounts that serve an export.
const IdentitiesAnnotation = kubenames.IdentitiesAnnotation

// identitiesOf returns the service accounts in the annotation, each written as NAME, NAMESPACE/NAME or a SPIFFE ID. It omits
// accounts of other namespaces, because this export's mTLS policy would otherwise decide who may call their servers.
func identitiesOf(export *mcs.ServiceExport, omitted *omissions) (ids []string) {
	isSeparator := func(c rune) bool { return c == ',' || unicode.IsSpace(c) }
	for id := range strings.FieldsFuncSeq(export.Annotations[IdentitiesAnnotation], isSeparator) {
		if !strings.Contains(id, "/") {
			id = export.Namespace + "/" + id
		}
		spiffeID, _ := catalog.SPIFFEID("any", id) // spiffe://DOMAIN/ns/NAMESPACE/sa/NAME: part 4 is the namespace
		switch {
		case slices.Contains(ids, id): // skip a duplicate
		case catalog.ValidateIdentities(id) != nil || strings.Split(spiffeID, "/")[4] != export.Namespace:
			omitted.keys = append(omitted.keys, fmt.Sprintf("identity %.80q (expected a service account of this namespace)", id))
		case len(ids) == catalog.MaxIdentities:
			omitted.keys = append(omitted.keys, fmt.Sprintf("identity %.80q (there are more than %d)", id, catalog.MaxIdentities))
		default:
			ids = append(ids, id)
		}
	}
	return ids
}
