package imports

import (
	"crypto/sha256"
	"encoding/base32"
	"strings"

	"github.com/federator/federator/catalog"
)

// Labels and annotations of the objects written here.
const (
	// LabelImport marks an object as managed by this package. Its value is the name of the
	// service.
	LabelImport = "federator.dev/import"
	// LabelSourceNetwork marks an EndpointSlice that lists local gateways in place of the source
	// cluster's endpoints. Its value is the name of that cluster's network.
	LabelSourceNetwork = "federator.dev/source-network"
	// AnnotationOrigin holds an [Origin], the versions of the data that the object was computed from.
	AnnotationOrigin = "federator.dev/planned-from"
	// AnnotationShares of a ServiceImport holds the wanted and achieved shares of
	// its localities: a JSON list of [Share].
	AnnotationShares = "federator.dev/shares"
	// AnnotationNudged of a slice holds the time of the last [Writer.Nudge] that changed it.
	AnnotationNudged = "federator.dev/nudged"
	// AnnotationCarried of a ServiceImport records which exported labels, annotations and
	// traffic policies were written to it.
	AnnotationCarried = "federator.dev/carried"
	// AnnotationDerived of a ServiceImport names its derived Service. The reference implementation in sigs.k8s.io/mcs-api
	// uses the same key, and other tools read it.
	AnnotationDerived = "multicluster.kubernetes.io/derived-service"
	// ManagedBy is the value of the managed-by label of our EndpointSlices.
	ManagedBy = "federator.dev"
	// FieldManager is the name under which the API server records our writes.
	FieldManager = "federator"
)

const (
	// nameHashLen is how many characters of a hash are in a derived Service's name:
	// 100 bits, so that no two services of a cluster ever share one.
	nameHashLen = 20
	// partHashLen is the number of hash characters that distinguish a service's clusters and IP families in a slice's name: 50 bits.
	partHashLen = 10
	// maxLabel is the longest value that a label can have.
	maxLabel = 63
)

// DerivedName returns the name of a service's derived Service: "derived-" and a prefix of the
// hash of "namespace/name", in lower-case base32hex. The name must never change between
// releases.
func DerivedName(n catalog.ServiceName) string { return "derived-" + hashed(nameHashLen, n.String()) }

// hashed returns the first characters of a hash over the parts.
func hashed(characters int, parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return strings.ToLower(base32.HexEncoding.EncodeToString(sum[:]))[:characters]
}

// labelValue returns a cluster's ID as a label value. An ID that is too long is truncated, and
// a hash keeps it unique.
func labelValue(cluster string) string {
	if len(cluster) <= maxLabel {
		return cluster
	}
	return cluster[:maxLabel-partHashLen-1] + "-" + hashed(partHashLen, cluster)
}
