package workloadapi

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spiffe/go-spiffe/v2/proto/spiffe/workload"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { leaks.Main(m) }

const trustDomain = "acme.example"

func mine(account string) Entry {
	return Entry{Namespace: "shop", Account: account, UIDs: []int{os.Geteuid()}, GIDs: []int{os.Getegid()}}
}

func anothers(account string) Entry {
	return Entry{Namespace: "shop", Account: account, UIDs: []int{os.Geteuid() + 1}}
}

// served is a server at a socket, and a connection to it.
type served struct {
	*testing.T
	server   *Server
	replicas *replicas
	ca       *identity.Intermediate
	path     string
	conn     *grpc.ClientConn
	// ctx has the header of the Workload API.
	ctx  context.Context
	stop func()
}

func serve(t *testing.T, entries ...Entry) *served {
	dir := must.Get(os.MkdirTemp("", "w")) // that of the test is too long for a socket
	s := &served{T: t, replicas: &replicas{}, path: dir + "/new/s"}
	s.server = New(trustDomain, entries, s.replicas.agent(), slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.server.Serve(ctx, s.path) }()
	s.stop = sync.OnceFunc(func() { cancel(); must.OK(t, <-done) })
	s.newRoot()
	for _, e := range entries {
		s.issue(e.Account, time.Now())
	}
	s.conn = must.Get(grpc.NewClient("unix:"+s.path, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.WaitForReady(true))))
	s.ctx = metadata.AppendToOutgoingContext(t.Context(), header, "true")
	t.Cleanup(func() { s.stop(); must.OK(t, errors.Join(s.conn.Close(), os.RemoveAll(dir))) })
	return s
}

func (s *served) newRoot() {
	founded := time.Now().Add(-24 * time.Hour)
	root, key := must.Get(identity.NewRoot(trustDomain, founded)), must.Get(identity.NewKey())
	s.ca = must.Get(identity.OpenIntermediate(must.Get(root.SignIntermediate("west", 1, key.Public(), identity.IntermediateTTL, founded)).Raw, root.Certificate.Raw, must.Get(identity.MarshalKey(key))))
}

// issue returns leaf and intermediate.
func (s *served) issue(account string, at time.Time) [][]byte {
	key := must.Get(identity.NewKey())
	chain := must.Get(s.ca.SignWorkload(identity.WorkloadRequest{Namespace: "shop", ServiceAccount: account, PublicKey: key.Public()}, at))
	must.OK(s.T, s.server.Put(identity.WorkloadID(trustDomain, "shop", account), svid.Bundle{Chain: chain, Key: key, Roots: []*x509.Certificate{s.ca.Root}}))
	return chain[:2]
}

func (s *served) svids(ctx context.Context) workload.SpiffeWorkloadAPI_FetchX509SVIDClient {
	return must.Get(workload.NewSpiffeWorkloadAPIClient(s.conn).FetchX509SVID(ctx, &workload.X509SVIDRequest{}))
}

func (s *served) bundles(ctx context.Context) workload.SpiffeWorkloadAPI_FetchX509BundlesClient {
	return must.Get(workload.NewSpiffeWorkloadAPIClient(s.conn).FetchX509Bundles(ctx, &workload.X509BundlesRequest{}))
}

// ends returns a check of what a Recv returns.
func (s *served) ends(code codes.Code, words string) func(any, error) {
	return func(_ any, err error) {
		s.Helper()
		if status.Code(err) != code || !strings.Contains(fmt.Sprint(err), words) {
			s.Errorf("expected %s and %q, found %v", code, words, err)
		}
	}
}
