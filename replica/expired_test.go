package replica

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/smalldisk"
)

// A voter whose certificate expired while it was stopped signs a new one, even if its disk has filled up meanwhile.
func TestStartWithExpiredCertificateOnFullDisk(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		p := newPlace(t, "us-west", "a")
		p.DataDir = filepath.Join(t.TempDir(), "small")
		const diskMiB = 4
		release, err := smalldisk.Make(p.DataDir, diskMiB)
		if errors.Is(err, smalldisk.ErrUnavailable) {
			t.Skip(err)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = release() })
		// Certificates last 24 hours, so the one that this Init writes has already expired.
		longAgo := func() time.Time { return time.Now().Add(-72 * time.Hour) }
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example", Now: longAgo}); err != nil {
			t.Fatal(err)
		}
		certFile := datadir.Dir(p.DataDir).Path("identity", "svid.pem")
		expired, err := os.ReadFile(certFile)
		if err != nil {
			t.Fatal(err)
		}
		// The first start creates the region, while the disk still has space.
		a := start(t, p, noServices)
		await.True(t, waitTimeout, "the region is founded", func() bool { return a.region.Self() != nil && len(a.ready.WaitingFor()) == 0 })
		// The first start has renewed the certificate. Put the expired one back, and fill the disk.
		if err := errors.Join(a.stop(), os.WriteFile(certFile, expired, 0o600), smalldisk.Fill(p.DataDir)); err != nil {
			t.Fatal(err)
		}
		a = start(t, p, noServices)
		if !a.keys.Source.Valid(time.Now()) {
			t.Errorf("expected a certificate that is valid now, found one until %s", a.keys.Source.NotAfter())
		}
		await.True(t, waitTimeout, "it is ready", func() bool { return len(a.ready.WaitingFor()) == 0 })
	})
}

// A machine boots with its clock at 1970, so neither its certificate nor its CA is valid yet. The replica must still become
// ready, because DNS needs no certificate.
func TestStartWithoutRenewableCertificate(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		p := newPlace(t, "us-west", "a")
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		unset := &wrongClock{}
		unset.set(time.Until(time.Unix(0, 0)))
		a := unset.start(t, p)
		await.True(t, waitTimeout, "it is ready", func() bool { return len(a.ready.WaitingFor()) == 0 })
		if a.keys.Source.Valid(unset.now()) {
			t.Error("the test needs a certificate that is not valid yet by the replica's clock")
		}
	})
}
