package svid

import (
	"crypto/x509"
	"time"
)

// Check uses the default options.
func Check(dir string, now time.Time) (*x509.Certificate, error) {
	return CheckOptions{}.Check(dir, now)
}
