package svid

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/files"
)

// slowReload is how long after new files the workload's reload ([Keeper.Reload]) may still be pending before [CheckOptions.Check] fails.
const slowReload = time.Minute

// CheckOptions adjust [CheckOptions.Check].
type CheckOptions struct {
	// MinRemaining is the validity that the certificate must have left. Nil means a third of its
	// lifetime. Renewal begins at a half, so a short outage of the replicas does not fail the check.
	MinRemaining *time.Duration
}

// Check returns the certificate in dir, or an error if a workload cannot use it or if its renewal is overdue.
func (o CheckOptions) Check(dir string, now time.Time) (*x509.Certificate, error) {
	pair, versionDir, err := load(dir)
	if err != nil {
		return nil, fmt.Errorf("%w; pass the --out directory of \"federator svid\", and run as the user who owns its key", err)
	}
	leaf := pair.Leaf
	advice := `check that "federator svid ... --renew" is running, and read its log`
	if failure := RenewalFailure(dir); failure != "" {
		advice = failure
	}
	required := identity.Life(leaf) / 3
	if o.MinRemaining != nil {
		required = *o.MinRemaining
	}
	switch left := leaf.NotAfter.Sub(now); {
	case left < 0:
		return nil, fmt.Errorf("the certificate in %s expired at %s; %s", dir, leaf.NotAfter.Format(time.RFC3339), advice)
	case left < required:
		return nil, fmt.Errorf("the renewal of the certificate in %s is overdue: it expires in %s, expected at least %s; %s",
			dir, left.Round(time.Second), required.Round(time.Second), advice)
	}
	if !hasFiles(dir, formatIn(dir, Format{})) {
		return nil, fmt.Errorf("a file in %s is missing or empty; %s", dir, advice)
	}
	if err := verify(pair, versionDir, now); err != nil {
		return nil, fmt.Errorf("the certificate in %s does not verify against %s: %w; %s", dir, BundleFile, err, advice)
	}
	if marker, err := os.Stat(filepath.Join(versionDir, reloadMarker)); err == nil && now.Sub(marker.ModTime()) > slowReload {
		return nil, fmt.Errorf("no reload has succeeded since a certificate was written to %s at %s; %s",
			dir, marker.ModTime().UTC().Format(time.RFC3339), advice)
	}
	return leaf, nil
}

// verify checks a chain as a peer with the same bundle would.
func verify(pair tls.Certificate, versionDir string, now time.Time) error {
	roots, err := files.Read(filepath.Join(versionDir, BundleFile), maxFile)
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: now}
	options.Roots.AppendCertsFromPEM(roots)
	options.Intermediates.AppendCertsFromPEM(identity.PEM(pair.Certificate[1:]...))
	_, err = pair.Leaf.Verify(options)
	return err
}

// RenewalFailure says since when and why the renewal of the certificate in dir fails. It is empty
// if no renewal of that certificate has failed.
func RenewalFailure(dir string) string {
	text, _ := files.Read(filepath.Join(dir, currentLink, failureFile), maxFile)
	return string(text)
}

// recordFailure stores the text for [RenewalFailure] in the directory of the current certificate, so that it disappears
// with the next certificate and does not disturb programs that watch dir.
func recordFailure(dir string, since time.Time, cause error) {
	text := fmt.Appendf(nil, "renewal has been failing since %s: %.1000s", since.UTC().Format(time.RFC3339), cause)
	_ = files.WriteIfChanged(filepath.Join(dir, currentLink, failureFile), text, publicMode) // the log has the error too
}
