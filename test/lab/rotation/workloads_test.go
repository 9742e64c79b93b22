//go:build e2e

package rotation

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// workloads are one in each region, with the files of "svid issue --renew", and one that gets the
// files of east some rounds late, so that old and new always meet. Each is a server of grpc-go, and
// calls the others with each kind of client. They are on loopback, where no fault reaches them.
type workloads struct {
	*story
	all     []*workload
	clients map[string]client
	long    map[string]connection
	// behind counts the rounds since east has had newer files than the late one.
	behind int
}

type workload struct {
	name, dir, host string
	keeper          *child.Process
}

func (w *workload) address() string { return w.host + ":9000" }

func newWorkloads(s *story) *workloads {
	ws := &workloads{story: s, long: map[string]connection{}}
	for _, name := range append([]string{"late"}, s.net.Regions()...) {
		ws.all = append(ws.all, &workload{name: name, dir: filepath.Join(s.Dir, "svid-"+name), host: s.Address()})
	}
	ws.restartKeepers()
	s.Until(patience, "the first files", ws.copyLate)
	for _, w := range ws.all {
		s.Until(patience, "the files of "+w.name, func() error { _, err := bundle(w.dir); return err })
		ws.serve(w)
	}
	ws.clients = map[string]client{"grpc-go": byGRPC, "openssl": ws.byOpenSSL}
	ws.clients["envoy"] = ws.startEnvoy()
	s.Cleanup(func() {
		for _, conn := range ws.long {
			conn.close()
		}
	})
	return ws
}

func (ws *workloads) restartKeepers() {
	for _, w := range ws.all[1:] {
		if w.keeper != nil {
			w.keeper.Kill()
		}
		issue := []string{"svid", "issue", "shop/" + w.name, "--out", w.dir, "--socket", ws.Replicas(w.name)[0].Sock}
		if w.keeper == nil { // a first failure would end the one that stays
			must.OK(ws, ws.says(ws.Replicas(w.name)[0], "until", issue...))
		}
		keeper, err := child.Launch(ws.Start, w.dir+".log", ws.Command(append(issue, "--renew")...))
		must.OK(ws, err)
		w.keeper = keeper
		ws.Cleanup(keeper.Kill)
	}
}

// copyLate gives the late workload the files of east, if it is far enough behind or its certificate is about to expire.
func (ws *workloads) copyLate() error {
	const lateBy = 2
	east, err := filepath.EvalSymlinks(filepath.Join(ws.Dir, "svid-east", "..data"))
	if err != nil {
		return err
	}
	pair, chain, pairErr := keyPair(east)
	roots, err := bundle(east)
	if err := errors.Join(pairErr, err); err != nil {
		return err
	}
	if has, _ := svid.Load(ws.all[0].dir, identity.WorkloadID(fleet.TrustDomain, "shop", "east")); has != nil {
		if has.Equal(chain[0]) {
			ws.behind = 0
			return nil
		}
		if ws.behind <= lateBy && time.Until(has.NotAfter) > life/4 {
			return nil
		}
	}
	ws.behind = 0
	return svid.Write(ws.all[0].dir, svid.Bundle{Chain: pair.Certificate, Key: pair.PrivateKey.(crypto.Signer), Roots: roots})
}

func bundle(dir string) (roots []*x509.Certificate, err error) {
	text, err := os.ReadFile(filepath.Join(dir, svid.BundleFile))
	for block, rest := pem.Decode(text); block != nil && err == nil; block, rest = pem.Decode(rest) {
		var root *x509.Certificate
		root, err = x509.ParseCertificate(block.Bytes)
		roots = append(roots, root)
	}
	return roots, err
}

// dropped is nil once a workload has nothing but the root and the spare.
func (ws *workloads) dropped() error {
	if roots, err := bundle(filepath.Join(ws.Dir, "svid-east")); len(roots) != 2 {
		return fmt.Errorf("found %d roots, %v", len(roots), err)
	}
	return nil
}

// config verifies by the standard library alone. An SVID has no host name to compare.
func (w *workload) config(verified func(own []*x509.Certificate, cs tls.ConnectionState)) (*tls.Config, error) {
	pair, own, pairErr := keyPair(w.dir)
	roots, err := bundle(w.dir)
	return &tls.Config{
		Certificates: []tls.Certificate{*pair}, ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true, SessionTicketsDisabled: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			_, err := cs.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: pool(roots), Intermediates: pool(cs.PeerCertificates[1:])})
			if err == nil && verified != nil {
				verified(own, cs)
			}
			return err
		},
	}, errors.Join(pairErr, err)
}

func pool(certificates []*x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	for _, c := range certificates {
		p.AddCert(c)
	}
	return p
}

// serve notes each handshake. Clients say their kind as the server's name.
func (ws *workloads) serve(w *workload) {
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(&tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return w.config(func(own []*x509.Certificate, cs tls.ConnectionState) { ws.saw(cs.ServerName, cs.PeerCertificates, own) })
	}})))
	healthpb.RegisterHealthServer(server, health.NewServer())
	l, err := net.Listen("tcp", w.address())
	must.OK(ws, err)
	go server.Serve(l)
	ws.Cleanup(server.Stop)
}

func (ws *workloads) eachPair(do func(from, to *workload)) {
	for _, from := range ws.all {
		for _, to := range ws.all {
			if from != to {
				do(from, to)
			}
		}
	}
}

func (ws *workloads) probe(ctx context.Context) error {
	ws.behind++
	var errs []error
	for kind, connect := range ws.clients {
		ws.eachPair(func(from, to *workload) {
			errs = append(errs, ws.copyLate()) // on a busy machine, a round can outlast a certificate
			name := fmt.Sprintf("%s from %s to %s", kind, from.name, to.name)
			fresh, err := connect(from, to)
			if err == nil {
				err = fresh.use(ctx)
				if long, open := ws.long[name]; open {
					fresh.close()
					err = errors.Join(err, long.use(ctx))
				} else {
					ws.long[name] = fresh
				}
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", name, err))
			}
		})
	}
	return errors.Join(errs...)
}
