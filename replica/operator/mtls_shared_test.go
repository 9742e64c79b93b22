package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

const payService = "{name: shop/pay, identities: [shop/app], ports: [{name: api, port: 9000}], endpoints: [{address: 10.1.0.1}]}"

// payAndCart returns a services file with payService, and with a service shop/cart that has the given fields.
func payAndCart(cart string) string {
	return fmt.Sprintf("services: [%s, {name: shop/cart, %s}]", payService, cart)
}

func (f *fixture) requireMTLS(r *pb.RequireMTLSRequest) error {
	_, err := f.server.RequireMTLS(f.localContext(), r)
	return err
}

// Servers enforce mTLS by port, not by service. If shop/cart shares a server port with shop/pay, its plaintext clients would fail.
// wantInError is what the refusal must mention, or empty if there is none.
func TestMTLSIsRefusedIfItWouldBreakAnotherService(t *testing.T) {
	// shop/pay runs as shop/app at 10.1.0.1:9000 (TCP). Servers are shared if the port and either the identity or the address match.
	for name, c := range map[string]struct{ cart, wantInError string }{
		"the same identity and port": {
			"identities: [shop/app], ports: [{port: 9000}], endpoints: [{address: 10.1.0.2}]",
			"sa/app and port 9000",
		},
		"the same target port": {
			"identities: [shop/app], ports: [{name: a, port: 80}], endpoints: [{address: 10.1.0.2, ports: {a: 9000}}]",
			"port 80 of shop/cart",
		},
		"no endpoints yet":  {"identities: [shop/app], ports: [{port: 9000}]", "port 9000 of shop/cart"},
		"the same endpoint": {"ports: [{port: 9000}], endpoints: [{address: 10.1.0.1}]", "address 10.1.0.1:9000"},
		"another identity":  {"identities: [shop/cart], ports: [{port: 9000}], endpoints: [{address: 10.1.0.2}]", ""},
		"another target port": {
			"identities: [shop/app], ports: [{name: a, port: 9000}], endpoints: [{address: 10.1.0.1, ports: {a: 9001}}]",
			"",
		},
		"another protocol": {"identities: [shop/app], ports: [{port: 9000, protocol: UDP}], endpoints: [{address: 10.1.0.1}]", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.apply(payAndCart(c.cart))
			err := f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/pay"})
			if c.wantInError == "" {
				must.OK(f.t, err)
				return
			}
			expectRefusal(t, err, codes.FailedPrecondition, "SHARED_SERVERS")
			if !strings.Contains(err.Error(), c.wantInError) || !strings.Contains(err.Error(), "shop/cart") {
				t.Errorf("expected the error to name shop/cart and %q, found %v", c.wantInError, err)
			}
		})
	}
}

// Both service ports lead to the server's port 8080, so mTLS on one would break the plaintext clients of the other, unless they
// are redirected.
func TestMTLSIsRefusedIfAPlaintextPortHasTheSameTargetPort(t *testing.T) {
	f := newFixture(t)
	f.apply("services: [{name: shop/pay, identities: [shop/app], ports: [{name: old, port: 80}, {name: tls, port: 443}], endpoints: [{address: 10.1.0.1, ports: {old: 8080, tls: 8080}}]}]")
	request := &pb.RequireMTLSRequest{Service: "shop/pay", Ports: []string{"tls"}}
	expectRefusal(t, f.requireMTLS(request), codes.FailedPrecondition, "SHARED_SERVERS")
	request.Redirect = map[string]string{"old": "tls"}
	must.OK(f.t, f.requireMTLS(request))
}

// shop/cart appears with the same identity and port as shop/pay, so its servers enforce the mTLS policy of shop/pay. That is an
// error while the clients of shop/cart use plaintext, and a warning if only the allowed callers differ.
func TestCheckReportsAServiceThatSharesServersWithAnMTLSPolicy(t *testing.T) {
	f := newFixture(t)
	expectSeverity := func(severity string) { // "" expects no problem
		t.Helper()
		p := f.problems()["mtls-shared-servers"]
		namesBoth := strings.Contains(p.GetSubject(), "shop/cart") && strings.Contains(p.GetFound(), "shop/pay")
		if p.GetSeverity() != severity || p != nil && !namesBoth {
			t.Fatalf("expected a problem of severity %q about shop/cart, found %v", severity, p)
		}
	}
	const cart = "identities: [shop/app], ports: [{port: 9000}], endpoints: [{address: 10.1.0.2}]"
	callersAB, callerA := []string{"shop/a", "shop/b"}, []string{"shop/a"}
	f.apply("services: [" + payService + "]")
	must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/pay", Callers: []string{"shop/*"}}))
	expectSeverity("")
	f.apply("services: [{name: shop/cart, " + cart + "}]") // the policy outlives its service
	expectSeverity("error")
	f.apply(payAndCart(cart))
	must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/pay", Callers: callersAB})) // the plaintext clients of shop/cart lose nothing more
	expectSeverity("error")

	// shop/cart may require mTLS too, but only without locking out a caller of shop/pay. That ends the problem.
	expectRefusal(t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart", Callers: callerA}), codes.FailedPrecondition,
		"SHARED_SERVERS")
	must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart", Callers: callersAB}))
	expectSeverity("")

	// Forcing fewer callers on shop/pay locks shop/b out of shop/cart.
	must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/pay", Callers: callerA, Force: true}))
	expectSeverity("warning")
}

// The first service needs force, because it breaks the plaintext clients of the second. The second then breaks nothing more.
func TestServicesThatShareServersMoveToMTLSWithForce(t *testing.T) {
	f := newFixture(t)
	f.apply(payAndCart("identities: [shop/app], ports: [{port: 9000}], endpoints: [{address: 10.1.0.2}]"))
	must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/pay", Force: true}))
	must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart"}))
}

// shop/pay and shop/cart share servers, so a caller must be allowed by both. pay and cart are their allowed callers (empty: all),
// and next is the new list of shop/pay.
func TestMTLSUpdateIsRefusedIfOtherCallersLoseAccess(t *testing.T) {
	// An update is refused only if a caller that reaches shop/cart now would be locked out. In the last two cases none is: shop/cart
	// itself does not allow shop/b, or the old list of shop/pay already rejected all callers that the new one rejects.
	for name, c := range map[string]struct {
		pay, cart, next string
		refused         bool
	}{
		"both are open to every workload":  {pay: "", next: "shop/frontend", refused: true},
		"a caller is replaced":             {pay: "shop/frontend", cart: "shop/frontend", next: "shop/batch", refused: true},
		"a caller is removed":              {pay: "shop/a shop/b", cart: "shop/a shop/b", next: "shop/a", refused: true},
		"a wildcard is narrowed":           {pay: "shop/*", cart: "shop/a shop/b", next: "shop/a", refused: true},
		"the other service has a wildcard": {pay: "shop/a shop/b", cart: "shop/*", next: "shop/a", refused: true},
		"a caller is added":                {pay: "shop/a", cart: "shop/a", next: "shop/a shop/b", refused: false},
		"the other does not allow it":      {pay: "shop/a shop/b", cart: "shop/a", next: "shop/a", refused: false},
		"it was rejected before":           {pay: "shop/a", next: "shop/a shop/b", refused: false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			const withForce, withoutForce = true, false
			require := func(service, callers string, force bool) error {
				return f.requireMTLS(&pb.RequireMTLSRequest{Service: service, Callers: strings.Fields(callers), Force: force})
			}
			f.apply(payAndCart("identities: [shop/app], ports: [{port: 9000}], endpoints: [{address: 10.1.0.2}]"))
			must.OK(f.t, require("shop/pay", c.pay, withForce))
			must.OK(f.t, require("shop/cart", c.cart, withForce))
			err := require("shop/pay", c.next, withoutForce)
			if !c.refused {
				must.OK(f.t, err)
				return
			}
			expectRefusal(t, err, codes.FailedPrecondition, "SHARED_SERVERS")
			if !strings.Contains(err.Error(), "shop/cart") || !strings.Contains(err.Error(), "--force") {
				t.Errorf("expected the error to name shop/cart and --force, found %v", err)
			}
			must.OK(f.t, require("shop/pay", c.next, withForce))
			must.OK(f.t, require("shop/cart", c.next, withoutForce))
		})
	}
}

// A caller is subsumed if an earlier policy listed it, and the current one allows it only by a wildcard or by allowing all (nil).
func TestMTLSRemembersSubsumedCallers(t *testing.T) {
	f := newFixture(t)
	f.apply("services: [" + payService + "]")
	for _, step := range []struct{ callers, subsumed []string }{
		{[]string{"bank/a", "shop/a", "shop/b"}, nil},
		{[]string{"shop/*", "shop/b"}, []string{"shop/a"}}, // bank/a is no longer allowed, and shop/b is still listed
		{nil, []string{"shop/*", "shop/b", "shop/a"}},
		{[]string{"shop/b"}, nil}, // no other caller is allowed any more
	} {
		// Loosen lets a policy allow more callers than the one that it replaces.
		must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/pay", Callers: step.callers, Loosen: true}))
		if found := f.server.Catalog.Conditions().MTLS["shop/pay"].Subsumed; !slices.Equal(found, step.subsumed) {
			t.Errorf("callers %v: expected %v to be remembered, found %v", step.callers, step.subsumed, found)
		}
	}
}
