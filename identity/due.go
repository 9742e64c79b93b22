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

// RenewAt is half-way through the life that a certificate had when it was issued, or up to a tenth of that life earlier, so that
// replicas that started together do not renew together. jitter is in [0, 1).
func RenewAt(leaf *x509.Certificate, jitter float64) time.Time {
	life := Life(leaf)
	return leaf.NotAfter.Add(-life/2 - time.Duration(float64(life)/10*jitter))
}

// Life is how long the certificate was meant to be used, without the backdating.
func Life(leaf *x509.Certificate) time.Duration {
	if life := leaf.NotAfter.Sub(leaf.NotBefore) - Backdate; life > 0 {
		return life
	}
	return leaf.NotAfter.Sub(leaf.NotBefore)
}
