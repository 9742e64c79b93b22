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

	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/svid"
)

// certificatesRotate replaces the root and the CA of every region. The gateways keep their connections
// meanwhile, so the test also opens new ones to see that a running Envoy follows its files.
func (w *world) certificatesRotate() {
	began, before := time.Now(), w.caKeys()
	w.run(w.west, "ca", "rotate", "root", "--yes")
	w.run(w.west, "ca", "rotate", "intermediate", "--yes")
	presented := map[string]bool{}
	w.Until(2*patience, "the old keys to be removed", func() error {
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
func (w *world) caKeys() map[string]string {
	w.Helper()
	keys := map[string]string{}
	w.until("the status of the CA", func() error {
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
func (w *world) handshake(address string) (*x509.Certificate, error) {
	own, roots := w.loadSVID(w.svidDir(w.west, gatewayIdentity))
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	raw, err := w.west.gateways[0].host.DialContext(ctx, "tcp", address)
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
func (w *world) loadSVID(dir string) (own tls.Certificate, roots *x509.CertPool) {
	w.Helper()
	w.until("the files in "+dir, func() (err error) {
		own, err = tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
		bundle, bundleErr := os.ReadFile(filepath.Join(dir, svid.BundleFile))
		roots = x509.NewCertPool()
		roots.AppendCertsFromPEM(bundle)
		return errors.Join(err, bundleErr)
	})
	return own, roots
}

// awaitLongCertificates waits until every workload and gateway can outlast an outage of the replicas.
func (w *world) awaitLongCertificates() {
	w.Helper()
	dirs, _ := filepath.Glob(filepath.Join(w.Dir, "*", "svid-*", svid.CertificateFile)) // the pattern is valid
	for _, file := range dirs {
		w.until("a long lifetime of "+file, func() error {
			if own, _ := w.loadSVID(filepath.Dir(file)); time.Until(own.Leaf.NotAfter) <= shortLifetime {
				return fmt.Errorf("it expires at %v", own.Leaf.NotAfter)
			}
			return nil
		})
	}
}
