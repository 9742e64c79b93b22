package workloadapi

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/proto/spiffe/workload"
	"github.com/spiffe/go-spiffe/v2/svid/x509svid"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

func TestEachMessageHasAllOfTheCallerAndNothingElse(t *testing.T) {
	s := serve(t, mine("web"), anothers("db"), mine("admin"))
	stream := s.svids(s.ctx)
	next := func() []*workload.X509SVID {
		svids, paths := must.Get(stream.Recv()).GetSvids(), ""
		for _, got := range svids {
			parsed := must.Get(x509svid.ParseRaw(got.GetX509Svid(), got.GetX509SvidKey()))
			id, _, err := x509svid.Verify(parsed.Certificates, must.Get(x509bundle.ParseRaw(parsed.ID.TrustDomain(), got.GetBundle())))
			paths += id.Path()
			if id.String() != got.GetSpiffeId() {
				t.Errorf("expected a certificate of %s, found %s, %v", got.GetSpiffeId(), id, err)
			}
		}
		if paths != "/ns/shop/sa/web/ns/shop/sa/admin" {
			t.Fatalf("expected web and then admin, found %s", paths)
		}
		return svids
	}
	next()
	s.issue("db", time.Now())
	if chain := s.issue("admin", time.Now()); !bytes.Equal(next()[1].GetX509Svid(), slices.Concat(chain...)) {
		t.Error("expected the renewal to be the next message")
	}
	s.stop()
	s.ends(codes.Unavailable, "")(stream.Recv())
}

func TestTheBundleIsPushedWhenItChanges(t *testing.T) {
	s := serve(t, mine("web"))
	stream := s.bundles(s.ctx)
	for range 2 {
		if got := must.Get(stream.Recv()).GetBundles(); len(got) != 1 || !bytes.Equal(got["spiffe://acme.example"], s.ca.Root.Raw) {
			t.Fatalf("expected the present root, found %.20x", got)
		}
		s.issue("web", time.Now())
		s.newRoot()
		s.issue("web", time.Now())
	}
}

func TestRefusalsHaveTheCodesOfTheSpecification(t *testing.T) {
	s := serve(t, mine("web"), mine("admin"))
	for _, ctx := range []context.Context{t.Context(), metadata.AppendToOutgoingContext(t.Context(), header, "True")} {
		s.ends(codes.InvalidArgument, header)(s.svids(ctx).Recv())
		s.ends(codes.InvalidArgument, header)(s.bundles(ctx).Recv())
	}
	s.issue("web", time.Now().Add(-2*time.Hour))
	s.ends(codes.Unavailable, "web expired at")(s.svids(s.ctx).Recv())

	s = serve(t, anothers("web"))
	denied := s.ends(codes.PermissionDenied, fmt.Sprint("user ", os.Geteuid()))
	denied(s.svids(s.ctx).Recv())
	denied(s.bundles(s.ctx).Recv())
	denied(s.secrets("default").Recv())
}

func TestStrangersShareFewConnections(t *testing.T) {
	s := serve(t, anothers("web"))
	_, _ = s.svids(s.ctx).Recv() // the first of them
	var open []net.Conn
	accepted := func() bool {
		c := must.Get(net.Dial("unix", s.path))
		_, _ = io.WriteString(c, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00") // the preface of HTTP/2
		if _, err := c.Read(make([]byte, 1)); err != nil {
			must.OK(t, c.Close())
			return false
		}
		open = append(open, c)
		t.Cleanup(func() { _ = c.Close() })
		return true
	}
	for n := 2; n <= maxUnknownCallers+1; n++ {
		if got := accepted(); got != (n <= maxUnknownCallers) {
			t.Fatalf("connection %d: accepted: %t", n, got)
		}
	}
	must.OK(t, open[0].Close())
	await.True(t, time.Minute, "the closed connection to free its place", accepted)
}
