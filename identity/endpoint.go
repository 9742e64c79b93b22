package identity

import (
	"crypto"
	"net/url"
	"time"
)

// BundleEndpointID is the SPIFFE ID of the HTTPS servers from which other trust domains fetch this domain's roots. It is
// deliberately not a valid [ID], so no replica accepts it from a peer, and no workload can be given it.
func BundleEndpointID(trustDomain string) *url.URL {
	return &url.URL{Scheme: "spiffe", Host: trustDomain, Path: "/bundle-endpoint"}
}

// SignBundleEndpoint issues a bundle endpoint's certificate. It returns the leaf, the intermediate and the root in DER.
func (i *Intermediate) SignBundleEndpoint(pub crypto.PublicKey, now time.Time) ([][]byte, error) {
	id := AuthorityID(i.trustDomain) // a valid placeholder for the helpers; the names in the template are replaced below
	template := leafTemplate(id, nil, nil, now, WorkloadTTL)
	template.Subject.CommonName = "federator bundle endpoint"
	template.URIs = []*url.URL{BundleEndpointID(i.trustDomain)}
	return i.signLeaf(template, id, pub, now)
}
