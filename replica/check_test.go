package replica

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// awaitProblem waits until "federator check" on the agent lists a problem with this code whose text has all the substrings.
func (a *agent) awaitProblem(t *testbed, code string, substrings ...string) {
	t.Helper()
	await.Until(t, 2*waitTimeout, "check on "+a.info.Replica.Name+" to report "+code, func() error {
		found := must.Get(a.operatorServer().Check(t.Context(), nil)).GetProblems()
		for _, p := range found {
			text := p.GetSubject() + ": " + p.GetFound()
			if p.GetCode() == code && !slices.ContainsFunc(substrings, func(w string) bool { return !strings.Contains(text, w) }) {
				return nil
			}
		}
		return fmt.Errorf("found %v", found)
	})
}

// awaitStaleWarning waits until a listing on the agent's socket has a warning about stale data that contains text. If text is
// empty, it waits until there is no warning.
func (a *agent) awaitStaleWarning(t *testbed, text string) {
	t.Helper()
	conn := a.localConn(t)
	await.Until(t, 2*waitTimeout, fmt.Sprintf("a listing with the warning %q", text), func() error {
		var header metadata.MD
		_, err := pb.NewOperatorClient(conn).ListTokens(t.Context(), &pb.ListTokensRequest{}, grpc.Header(&header))
		if warning := strings.Join(header.Get(rpc.StaleHeader), ""); err == nil &&
			(!strings.Contains(warning, text) || text == "" && warning != "") {
			err = fmt.Errorf("found %q", warning)
		}
		return err
	})
}

// One replica of a cluster publishes its services file, and another takes over when it fails. So all their files should be equal.
//
// Only the services file of a has shop/cart, and c has no file. Check must report both differences on every replica. When a stops, b
// publishes its own file, which withdraws shop/cart.
func TestCheckSharesLocalProblemsAcrossReplicas(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		rewrite := func(path, text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		files := []string{writeServices(t, "127.0.0.11"), writeServices(t, "127.0.0.11")}
		common := string(must.Get(os.ReadFile(files[0])))
		rewrite(files[0], common+"  - name: shop/cart\n    ports: [{name: http, port: 80}]\n    endpoints: [{address: 127.0.0.12}]\n")
		a := startFirstReplica(t, "us-west", "a", files[0])
		await.True(t, waitTimeout, "shop/cart is published", func() bool { return len(backendRegions(a, "shop/cart")) == 1 })
		b, c := a.admit(t, "us-west", "b", files[1]), a.admit(t, "us-west", "c", noServices)
		await.True(t, longTimeout, "three voters", func() bool { return hasThreeVoters(t, a) })
		for _, replica := range []*agent{a, b, c} {
			replica.awaitProblem(t, "services-file-differs", "shop/cart")
			replica.awaitProblem(t, "services-file-differs", "replica c", "has none")
			replica.awaitStaleWarning(t, "") // no warning
		}

		_ = a.stop()
		c.awaitProblem(t, "replica-unchecked", "replica a", "not checked")
		await.Until(t, 2*waitTimeout, "the withdrawal to be audited", func() error {
			entries := must.Get(c.operatorServer().ListAudit(t.Context(), &pb.ListAuditRequest{})).GetEntries()
			if !slices.ContainsFunc(entries, func(e *pb.AuditEntry) bool {
				return e.GetAction() == "withdraw-services" && strings.Contains(e.GetDetail(), "replica b withdraws shop/cart")
			}) {
				return fmt.Errorf("found %v", entries)
			}
			return nil
		})
		if log := b.logged(t); !strings.Contains(log, "withdraws shop/cart") {
			t.Errorf("expected the withdrawal in the log of b, found:\n%s", log)
		}

		_ = c.stop()
		// b is the last of three voters, so the region has no quorum.
		b.awaitStaleWarning(t, "replica b has no Raft leader")
	})
}
