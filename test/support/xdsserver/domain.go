package xdsserver

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/support/must"
)

// Domain is a trust domain with one region, which was founded a day ago.
type Domain struct {
	t    testing.TB
	root *identity.Root
	ca   *identity.Intermediate
	log  string // the path of the log of its ports and servers
}

// NewDomain makes one, with a root of its own.
func NewDomain(t testing.TB, name string) *Domain {
	founded := time.Now().Add(-24 * time.Hour)
	root, key := must.Get(identity.NewRoot(name, founded)), must.Get(identity.NewKey())
	cert := must.Get(root.SignIntermediate(Region, 1, key.Public(), identity.IntermediateTTL, founded))
	return &Domain{t, root, must.Get(identity.OpenIntermediate(cert.Raw, root.Certificate.Raw, must.Get(identity.MarshalKey(key)))), filepath.Join(t.TempDir(), "warnings.log")}
}

// Warnings returns what the ports and servers of the trust domain have logged.
func (d *Domain) Warnings() string { return string(must.Get(os.ReadFile(d.log))) }

func (d *Domain) logger() *slog.Logger {
	log := must.Get(os.OpenFile(d.log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600))
	d.t.Cleanup(func() { _ = log.Close() })
	return slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// SVID returns a new folder with a certificate of NAMESPACE/ACCOUNT, issued at a time for an hour.
func (d *Domain) SVID(workload string, issued time.Time) string {
	dir := d.t.TempDir()
	d.Renew(dir, workload, issued)
	return dir
}

// Renew replaces the certificate in a folder.
func (d *Domain) Renew(dir, workload string, issued time.Time) {
	namespace, account, _ := strings.Cut(workload, "/")
	key := must.Get(identity.NewKey())
	chain := must.Get(d.ca.SignWorkload(identity.WorkloadRequest{Namespace: namespace, ServiceAccount: account, PublicKey: key.Public()}, issued))
	must.Get(0, svid.Write(dir, svid.Bundle{Chain: chain, Key: key, Roots: []*x509.Certificate{d.root.Certificate}}))
}

// Showing is the TLS of somebody who shows the SVID in a folder, or none for "", whatever it is
// asked for, and who takes any server.
func Showing(dir string) *tls.Config {
	c := &tls.Config{InsecureSkipVerify: true}
	if dir != "" {
		read := func(name string) []byte { return must.Get(os.ReadFile(filepath.Join(dir, name))) }
		c.Certificates = []tls.Certificate{must.Get(tls.X509KeyPair(read(svid.CertificateFile), read(svid.KeyFile)))}
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.Certificates[0], nil }
	}
	return c
}

// ReplicaTLS is like [Showing], with the certificate of a replica.
func (d *Domain) ReplicaTLS() *tls.Config {
	key := must.Get(identity.NewKey())
	chain := must.Get(d.ca.SignReplica(identity.ReplicaRequest{Name: "b", PublicKey: key.Public()}, time.Now()))
	return &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{{Certificate: chain, PrivateKey: key}}}
}

// Listen opens a port on loopback as a replica has it for workloads, until the test ends.
func (d *Domain) Listen() net.Listener {
	name := d.ca.TrustDomain()
	verifier, source := identity.NewVerifier(name, d.root.Certificate), must.Get(identity.NewSource())
	must.Get(verifier.Update(must.Get(d.root.SignList(identity.List{
		TrustDomain: name, Sequence: 1, IssuedAt: time.Now(), Roots: [][]byte{d.root.Certificate.Raw},
		Intermediates: []identity.ListedIntermediate{{Region: Region, Epoch: 1, KeyID: d.ca.KeyID()}},
	}))))
	must.Get(0, source.Replace(must.Get(d.ca.SignReplica(identity.ReplicaRequest{Name: "a", PublicKey: source.Signer().Public(), IPs: []net.IP{net.IPv4(127, 0, 0, 1)}}, time.Now()))))
	p := must.Get(port.Listen(port.Options{
		Address: "127.0.0.1:0", TLS: identity.TLS{Source: source, Verifier: verifier, Now: time.Now}, Guard: identity.NewGuard(verifier),
		Workloads: true, Protocols: map[string]identity.Authoriser{port.GRPC: identity.AllowWorkload(name)}, Log: d.logger(),
		HandshakeTimeout: Patience,
	}))
	untilTheEnd(d.t, p.Run)
	return p.Listener(port.GRPC)
}
