//go:build e2e

package networks

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/net/http2"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/internal/world"
)

// certificatesRotate replaces the root and the CA of every region. The gateways keep their connections
// meanwhile, so the test also opens new ones to see that a running Envoy follows its files.
func (w *site) certificatesRotate() {
	began, before := time.Now(), w.caKeys()
	w.Admin(w.west.name, "ca", "rotate", "root", "--yes")
	w.Admin(w.west.name, "ca", "rotate", "intermediate", "--yes")
	presented := map[string]bool{}
	w.Until(2*w.Patience, "the old keys to be removed", func() error {
		time.Sleep(callDuration) // limits the rate of handshakes
		for _, g := range []*gateway{w.east.gateways[0], w.south.gateways[0], w.south.gateways[1]} {
			certificate, err := w.handshake(g.advertised)
			if err != nil {
				w.Fatalf("a new connection to %s failed: %v", g.advertised, err)
			}
			presented[certificate.SerialNumber.String()] = true
		}
		keys := w.caKeys()
		for id, phase := range keys {
			if before[id] != "" || phase != "active" {
				return fmt.Errorf("found %v", keys)
			}
		}
		return nil
	})
	w.Logf("the rotation took %.0f s, and the gateways presented %d certificates", time.Since(began).Seconds(), len(presented))
	w.healthy()
	w.undisturbed(began, w.flows...)
}

// caKeys returns the phases of the roots and of the regions' CAs, by ID.
func (w *site) caKeys() map[string]string {
	w.Helper()
	keys := map[string]string{}
	w.Await("the status of the CA", func() error {
		return w.west.replicas[0].Call(func(ctx context.Context, agent pb.OperatorClient) error {
			status, err := agent.CAStatus(ctx, &pb.CAStatusRequest{})
			for _, k := range status.GetKeys() {
				if k.GetLevel() == "root" || k.GetLevel() == "intermediate" {
					keys[k.GetId()] = k.GetPhase()
				}
			}
			if err == nil && len(keys) == 0 {
				err = errors.New("it lists no keys")
			}
			return err
		})
	})
	return keys
}

// handshake connects to a tunnel port as a gateway of west, and returns the server's certificate.
func (w *site) handshake(address string) (*x509.Certificate, error) {
	own, roots := w.loadSVID(w.west.svids[world.GatewayIdentity])
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	raw, err := w.west.gateways[0].Machine.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	// An SVID has no host name, so its chain is verified below.
	conn := tls.Client(raw, &tls.Config{Certificates: []tls.Certificate{own}, NextProtos: []string{"h2"}, InsecureSkipVerify: true})
	if _, err := io.WriteString(conn, http2.ClientPreface); err != nil {
		return nil, err
	}
	// In TLS 1.3, only a response shows that the server has accepted the client's certificate.
	frames := http2.NewFramer(conn, conn)
	if err := frames.WriteSettings(); err != nil {
		return nil, err
	}
	if _, err := frames.ReadFrame(); err != nil {
		return nil, err
	}
	chain, intermediates := conn.ConnectionState().PeerCertificates, x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err = chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
	return chain[0], err
}

// loadSVID reads the files again if they are being replaced.
func (w *site) loadSVID(dir string) (own tls.Certificate, roots *x509.CertPool) {
	w.Helper()
	w.Await("the files in "+dir, func() (err error) {
		own, err = tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
		bundle, bundleErr := os.ReadFile(filepath.Join(dir, svid.BundleFile))
		roots = x509.NewCertPool()
		roots.AppendCertsFromPEM(bundle)
		return errors.Join(err, bundleErr)
	})
	return own, roots
}

// awaitLongCertificates waits until every workload and gateway can outlast an outage of the replicas.
func (w *site) awaitLongCertificates() {
	w.Helper()
	for _, r := range w.regions() {
		for identity, dir := range r.svids {
			w.Await("a long lifetime of "+identity+" in "+r.name, func() error {
				if own, _ := w.loadSVID(dir); time.Until(own.Leaf.NotAfter) <= shortLifetime {
					return fmt.Errorf("it expires at %v", own.Leaf.NotAfter)
				}
				return nil
			})
		}
	}
}
