package identity

import (
	"fmt"
	"time"
)

// SignRequest issues a certificate for the identity in a request, which must be a replica of this region. A ttl of zero
// means [ReplicaTTL]. The caller must have checked that the key may have that identity: either a token was redeemed for it,
// or it is the replica's recorded key.
func (i *Intermediate) SignRequest(r *Request, ttl time.Duration, now time.Time) ([][]byte, error) {
	if r.ID.Kind != Replica || r.ID.TrustDomain != i.trustDomain || r.ID.Region != i.Region {
		return nil, fmt.Errorf("request for %s: expected a replica of region %s in %s", r.ID, i.Region, i.trustDomain)
	}
	return i.SignReplica(ReplicaRequest{Name: r.ID.Name, PublicKey: r.PublicKey, DNSNames: r.DNSNames, IPs: r.IPs, TTL: ttl}, now)
}
