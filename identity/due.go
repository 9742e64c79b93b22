package identity

import (
	"crypto/x509"
	"time"
)

// dueTime caches the renewal time of a certificate, so that the random jitter is chosen only once for each certificate.
type dueTime struct {
	leaf *x509.Certificate
	at   time.Time
}

func (d *dueTime) of(leaf *x509.Certificate, jitter func() float64) time.Time {
	if d.leaf != leaf {
		d.leaf = leaf
		d.at = RenewAt(leaf, jitter())
	}
	return d.at
}

// RenewAt returns when to renew a certificate: after half of its [Life]. jitter, in [0, 1), moves that up to a tenth of the
// lifetime earlier, so that replicas that started together do not renew together.
func RenewAt(leaf *x509.Certificate, jitter float64) time.Time {
	life := Life(leaf)
	return leaf.NotAfter.Add(-life/2 - time.Duration(float64(life)/10*jitter))
}

// Life returns the lifetime of a certificate from its issuance. Its NotBefore is [Backdate] earlier, to tolerate clock skew.
func Life(leaf *x509.Certificate) time.Duration {
	if life := leaf.NotAfter.Sub(leaf.NotBefore) - Backdate; life > 0 {
		return life
	}
	return leaf.NotAfter.Sub(leaf.NotBefore) // the validity is too short to include Backdate
}
