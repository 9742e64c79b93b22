package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/internal/lazyregexp"
)

// MaxIdentities bounds the identities of one endpoint set.
const MaxIdentities = 16

const accountPattern = `(?:\*|[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?)`

// workloadForm matches NAMESPACE/ACCOUNT and spiffe://DOMAIN/ns/NAMESPACE/sa/ACCOUNT. The service account may be *.
var workloadForm = lazyregexp.New(`^(?:spiffe://[a-z0-9._-]{1,255}/ns/[a-z0-9-]{1,63}/sa|[a-z0-9-]{1,63})/` + accountPattern + `$`)

// ValidateIdentities checks that each identity names one workload: by its SPIFFE ID, or as NAMESPACE/ACCOUNT in the local trust
// domain.
func ValidateIdentities(identities ...string) error {
	if len(identities) > MaxIdentities {
		return fmt.Errorf("expected at most %d identities, found %d", MaxIdentities, len(identities))
	}
	for _, id := range identities {
		if !workloadForm.MatchString(id) || strings.HasSuffix(id, "*") {
			return fmt.Errorf("identity %.100q: expected NAMESPACE/ACCOUNT or spiffe://TRUST-DOMAIN/ns/NAMESPACE/sa/ACCOUNT, for example shop/checkout", id)
		}
	}
	return nil
}

// ValidateCaller checks an allowed caller of an mTLS policy: an identity, or NAMESPACE/* for all accounts of a namespace.
func ValidateCaller(caller string) error {
	if !workloadForm.MatchString(caller) {
		return fmt.Errorf("caller %.100q: expected NAMESPACE/ACCOUNT, NAMESPACE/* or the SPIFFE ID of a workload, for example shop/frontend", caller)
	}
	return nil
}

// SPIFFEID expands NAMESPACE/ACCOUNT to a SPIFFE ID, and returns a SPIFFE ID unchanged. local is true if it is in trustDomain.
func SPIFFEID(trustDomain, identity string) (id string, local bool) {
	prefix := "spiffe://" + trustDomain + "/ns/"
	if strings.HasPrefix(identity, "spiffe://") {
		return identity, strings.HasPrefix(identity, prefix)
	}
	return prefix + strings.Replace(identity, "/", "/sa/", 1), true
}

// SPIFFEIDs returns the identities that clients accept from the set's servers, in their long form:
// the declared ones, and those of its sidecars.
func (s *EndpointSet) SPIFFEIDs(trustDomain string) (ids []string) {
	ids = s.DeclaredSPIFFEIDs(trustDomain)
	declared := len(ids)
	for _, account := range s.sidecarAccounts() {
		id, _ := SPIFFEID(trustDomain, s.Service.Namespace+"/"+account)
		if !slices.Contains(ids[:declared], id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// DeclaredSPIFFEIDs returns the set's Identities that belong to the trust domain, in their long form. An mTLS policy applies to
// every server that has one of them. The accounts of sidecars are left out, because many unrelated pods run as the account
// "default", and the policy would apply to all of those.
func (s *EndpointSet) DeclaredSPIFFEIDs(trustDomain string) (ids []string) {
	for _, identity := range s.Identities {
		if id, local := SPIFFEID(trustDomain, identity); local {
			ids = append(ids, id)
		}
	}
	return ids
}
