package identity

import (
	"crypto"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
)

// Lifetimes of a workload's certificate. They are short, because expiry is the only way to revoke one.
const (
	WorkloadTTL    = time.Hour
	MinWorkloadTTL = 5 * time.Minute
	MaxWorkloadTTL = 24 * time.Hour
)

// maxAccount limits the name of a service account in bytes, as Kubernetes does.
const maxAccount = 253

// WorkloadRequest asks for the certificate of the pods that run as a Kubernetes service account.
type WorkloadRequest struct {
	Namespace, ServiceAccount string
	PublicKey                 crypto.PublicKey
	// TTL must be between MinWorkloadTTL and MaxWorkloadTTL, and defaults to WorkloadTTL. It is limited to the remaining
	// lifetime of the intermediate.
	TTL time.Duration
}

// LimitWorkloads returns a copy of the CA that limits the lifetime of workload certificates. A pod
// certificate still lasts at least an hour. A limit of 0 means no limit.
func (i *Intermediate) LimitWorkloads(limit time.Duration) *Intermediate {
	limited := *i
	limited.workloadLimit = limit
	return &limited
}

// SignWorkload issues a workload's certificate, which has a SPIFFE ID and no DNS name or address. It returns the leaf, the
// intermediate and the root in DER. The caller must have checked that the key belongs to a pod of the service account.
func (i *Intermediate) SignWorkload(r WorkloadRequest, now time.Time) ([][]byte, error) {
	if err := validateWorkload(r.Namespace, r.ServiceAccount); err != nil {
		return nil, err
	}
	ttl := ttlOr(r.TTL, WorkloadTTL)
	if ttl < MinWorkloadTTL || ttl > MaxWorkloadTTL {
		return nil, fmt.Errorf("certificate of a workload: expected a lifetime of %s to %s, found %s", MinWorkloadTTL, MaxWorkloadTTL, ttl)
	}
	id := WorkloadID(i.trustDomain, r.Namespace, r.ServiceAccount)
	return i.signLeaf(leafTemplate(id, nil, nil, now, min(ttl, ttlOr(i.workloadLimit, ttl))), id, r.PublicKey, now)
}

// Lifetimes of a certificate that a kubelet requests. Each renewal creates an object in the API
// server. The API server rejects a certificate that is valid for less than an hour, or that starts
// five minutes or more from its own time.
const (
	PodTTL      = 8 * time.Hour
	minPodTTL   = time.Hour
	podBackdate = 2 * time.Minute
)

// SignPod is like SignWorkload, but follows the rules for Kubernetes pod certificates. The TTL must be between an hour and
// [PodTTL], and includes the backdating.
func (i *Intermediate) SignPod(r WorkloadRequest, now time.Time) ([][]byte, error) {
	if err := validateWorkload(r.Namespace, r.ServiceAccount); err != nil {
		return nil, err
	}
	if r.TTL < minPodTTL || r.TTL > PodTTL {
		return nil, fmt.Errorf("certificate of a pod: expected a lifetime of %s to %s, found %s", minPodTTL, PodTTL, r.TTL)
	}
	id := WorkloadID(i.trustDomain, r.Namespace, r.ServiceAccount)
	ttl := max(minPodTTL, min(r.TTL, ttlOr(i.workloadLimit, r.TTL)))
	template := leafTemplate(id, nil, nil, now, ttl-podBackdate)
	template.NotBefore = now.Add(-podBackdate)
	if i.Certificate.NotAfter.Sub(template.NotBefore) < minPodTTL {
		return nil, fmt.Errorf("certificate of a pod: expected a CA with an hour left, found that the CA of %s expires at %s",
			i.Region, formatTime(i.Certificate.NotAfter))
	}
	return i.signLeaf(template, id, r.PublicKey, now)
}

// leafName returns the common name of a leaf. PostgreSQL and nginx cannot read a SPIFFE ID, so the common name of a workload is
// ACCOUNT.NAMESPACE. Some clients compare it with host names, so dots in the account become underscores. Otherwise the account
// "www.example" in the namespace "com" could impersonate www.example.com.
func leafName(id ID) string {
	const longest = 64 // RFC 5280, ub-common-name
	if id.Kind != Workload {
		return "federator " + string(id.Kind)
	}
	name := strings.ReplaceAll(id.Name, ".", "_") + "." + id.Namespace
	if len(name) > longest {
		return fmt.Sprintf("%x", sha256.Sum256([]byte(name)))
	}
	return name
}

// CheckWorkload returns an error unless the request is acceptable for the workload id. It must name either that identity or
// none, and no DNS name or address.
func (r *Request) CheckWorkload(id ID) error {
	if id.Kind != Workload {
		return fmt.Errorf("%s: expected a workload", id)
	}
	if err := validateWorkload(id.Namespace, id.Name); err != nil {
		return err
	}
	if r.ID != (ID{}) && r.ID != id {
		return fmt.Errorf("certificate request: expected the identity %s or none, found %s", id, r.ID)
	}
	if len(r.DNSNames)+len(r.IPs) > 0 {
		return fmt.Errorf("certificate request of %s: expected no DNS names or addresses, found %d", id, len(r.DNSNames)+len(r.IPs))
	}
	return nil
}

// validateWorkload checks the names as Kubernetes does: a label and a subdomain (RFC 1123).
func validateWorkload(namespace, account string) error {
	if !isLabel(namespace) {
		return fmt.Errorf("namespace %.80q: expected a DNS label", namespace)
	}
	if len(account) == 0 || len(account) > maxAccount {
		return fmt.Errorf("service account of %d bytes: expected 1 to %d", len(account), maxAccount)
	}
	for part := range strings.SplitSeq(account, ".") {
		// Unlike the labels of a host name, the parts have no length limit.
		if part == "" || part[0] == '-' || part[len(part)-1] == '-' || strings.ContainsFunc(part, notInName) {
			return fmt.Errorf("service account %.80q: expected lower-case letters, digits, hyphens and dots", account)
		}
	}
	return nil
}

func notInName(c rune) bool {
	return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-'
}
