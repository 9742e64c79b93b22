package secretreport

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { leaks.Main(m) }

const trustDomain = "acme.example"

// domain is a trust domain with the regions west and east.
type domain struct {
	root     *identity.Root
	cas      map[string]*identity.Intermediate
	verifier *identity.Verifier
}

func newDomain() *domain {
	now := time.Now()
	d := &domain{root: must.Get(identity.NewRoot(trustDomain, now)), cas: map[string]*identity.Intermediate{}}
	list := identity.List{TrustDomain: trustDomain, Sequence: 1, IssuedAt: now, Roots: [][]byte{d.root.Certificate.Raw}}
	for _, region := range []string{"west", "east"} {
		key := must.Get(identity.NewKey())
		certificate := must.Get(d.root.SignIntermediate(region, 1, key.Public(), identity.IntermediateTTL, now))
		d.cas[region] = must.Get(identity.OpenIntermediate(certificate.Raw, d.root.Certificate.Raw, must.Get(identity.MarshalKey(key))))
		list.Intermediates = append(list.Intermediates, identity.ListedIntermediate{Region: region, Epoch: 1, KeyID: d.cas[region].KeyID()})
	}
	d.verifier = identity.NewVerifier(trustDomain, d.root.Certificate)
	must.Get(d.verifier.Update(must.Get(d.root.SignList(list))))
	return d
}

func (d *domain) workload(region, account string) svid.Bundle {
	key := must.Get(identity.NewKey())
	request := identity.WorkloadRequest{Namespace: "system", ServiceAccount: account, PublicKey: key.Public()}
	return svid.Bundle{Chain: must.Get(d.cas[region].SignWorkload(request, time.Now())), Key: key, Roots: []*x509.Certificate{d.root.Certificate}}
}

func (d *domain) replica(region string) *identity.Source {
	source := must.Get(identity.NewSource())
	request := identity.ReplicaRequest{Name: "a", PublicKey: source.Signer().Public()}
	must.Get(0, source.Replace(must.Get(d.cas[region].SignReplica(request, time.Now()))))
	return source
}

// connect starts a controller of the region west, and returns it with a client that has not started.
func (d *domain) connect(t *testing.T) (*Server, *Client) {
	log := slog.New(slog.DiscardHandler)
	server := &Server{TrustDomain: trustDomain, Region: "west", Log: log, Authenticate: func(_ context.Context, token string) error {
		if token != "good" {
			return errors.New("a wrong token")
		}
		return nil
	}}
	server.SetCertificate(d.workload("west", "controller"))
	server.SetSecrets(map[traffic.Name]*compile.Secret{{Namespace: "shop", Name: "kept"}: {Data: map[string][]byte{"a": make([]byte, MaxSecretBytes)}}})
	server.SetStates(map[compile.Key]*State{{Kind: compile.Gateway, Name: traffic.Name{Namespace: "shop", Name: "web"}}: {UID: "1"}})
	l := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	var running sync.WaitGroup
	running.Go(func() { must.Get(0, server.Serve(t.Context(), l)) })
	t.Cleanup(running.Wait)
	client := &Client{
		Address:    func() (string, error) { return l.Addr().String(), nil },
		TLS:        identity.TLS{Source: d.replica("west"), Verifier: d.verifier, Now: time.Now},
		Controller: identity.WorkloadID(trustDomain, "system", "controller"),
		Region:     "west",
		TokenFile:  filepath.Join(t.TempDir(), "token"),
		Log:        log,
	}
	must.Get(0, os.WriteFile(client.TokenFile, []byte("good\n"), 0o600))
	return server, client
}

func TestAReplicaFollowsTheReportAcrossConnections(t *testing.T) {
	server, client := newDomain().connect(t)
	// next follows a new connection until the report is that of the server.
	next := func(change func()) (last Report) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		client.Receive = func(r Report) {
			if change != nil {
				change()
				change = nil
			}
			if want, _, _ := server.current(); reflect.DeepEqual(r, want) {
				last = r
				cancel()
			}
		}
		if err := client.follow(ctx); ctx.Err() == nil {
			t.Fatal(err)
		}
		return last
	}
	first := next(nil)
	second := next(func() { server.SetStates(map[compile.Key]*State{{Kind: compile.GatewayClass}: {UID: "2"}}) })
	if len(Changed(first.Secrets, second.Secrets)) != 0 || len(Changed(first.States, second.States)) != 2 {
		t.Errorf("expected only the states to change, found %v", second.States)
	}
	server.SetSecrets(map[traffic.Name]*compile.Secret{})
	if third := next(nil); third.Secrets == nil || len(third.Secrets) > 0 {
		t.Error("a Secret that was removed between two connections is still known")
	}
}

func TestBothSidesRefuseAnyOtherPeer(t *testing.T) {
	d := newDomain()
	for name, tt := range map[string]struct {
		change func(*Server, *Client)
		want   string
	}{
		"a replica of another region": {func(_ *Server, c *Client) { c.TLS.Source = d.replica("east") }, ""},
		"a replica of another root":   {func(_ *Server, c *Client) { c.TLS.Source = newDomain().replica("west") }, ""},
		"a replica of another cluster": {
			func(_ *Server, c *Client) { must.Get(0, os.WriteFile(c.TokenFile, []byte("bad"), 0o600)) }, "refuses this replica: a wrong token"},
		"another workload":                 {func(s *Server, _ *Client) { s.SetCertificate(d.workload("west", "web")) }, "not authorised"},
		"the controller of another region": {func(s *Server, _ *Client) { s.SetCertificate(d.workload("east", "controller")) }, "region east"},
	} {
		server, client := d.connect(t)
		tt.change(server, client)
		client.Receive = func(Report) { t.Fatalf("%s: a report was sent", name) }
		if err := client.follow(t.Context()); !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", name, err, tt.want)
		}
	}
}
