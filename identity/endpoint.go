package identity

import (
	"crypto"
	"net/url"
	"time"
)

// BundleEndpointID is the SPIFFE ID of every bundle endpoint of a trust domain. It is not a valid [ID], so no replica
// accepts it, and no workload can be given it.
func BundleEndpointID(trustDomain string) *url.URL {
	return &url.URL{Scheme: "spiffe", Host: trustDomain, Path: "/bundle-endpoint"}
}

// SignBundleEndpoint issues a bundle endpoint's certificate. It returns the leaf, the intermediate and the root in DER.
func (i *Intermediate) SignBundleEndpoint(pub crypto.PublicKey, now time.Time) ([][]byte, error) {
	id := AuthorityID(i.trustDomain)
	template := leafTemplate(id, nil, nil, now, WorkloadTTL)
	template.Subject.CommonName = "federator bundle endpoint"
	template.URIs = []*url.URL{BundleEndpointID(i.trustDomain)}
	return i.signLeaf(template, id, pub, now)
}
