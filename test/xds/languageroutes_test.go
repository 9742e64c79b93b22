//go:build e2e

package xds

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/support/xdsserver"
)

func TestLanguagesFollowRoutes(t *testing.T) {
	eachLanguageClient(t, func(t *testing.T, s *xdsserver.Server, c client) {
		exportVersions(t, s, false, "checkout", "v1", "v2", "v3")
		routeCheckout(s, ruleFor(everyCall, weighted("v1", 3), weighted("v2", 1)))
		c.shares(t, map[string]float64{"v1": 0.75, "v2": 0.25})

		user := func(value string, regex bool) traffic.Match {
			return traffic.Match{Headers: []traffic.ValueMatch{{Name: "x-user", Value: value, Regex: regex}}}
		}
		for _, tt := range []struct {
			match traffic.Match
			calls bool
		}{
			{user("ann", false), true}, {user("bob", false), false}, {user("bob|an+", true), true}, {user("an|bob", true), false},
			{healthCalls, true}, {traffic.Match{Path: strings.ToLower(healthCalls.Path)}, false}, {traffic.Match{Path: "/grpc.health"}, false},
			{traffic.Match{Path: `/grpc\..*/Check`, PathType: traffic.PathRegex}, true},
			{traffic.Match{Method: "POST"}, true}, {traffic.Match{Method: "GET"}, false},
			{traffic.Match{Query: []traffic.ValueMatch{{Name: "a", Value: "b"}}}, false},
		} {
			t.Logf("%+v", tt)
			routeCheckout(s, ruleFor(healthCalls, weighted("v3", 1)))
			c.reaches(t, "v3")
			routeCheckout(s, ruleFor(tt.match, weighted("v2", 1)), ruleFor(everyCall, weighted("v1", 1)))
			c.reaches(t, map[bool]string{true: "v2", false: "v1"}[tt.calls])
		}

		redirect := traffic.RouteRule{Action: traffic.Action{Filters: traffic.Filters{Redirect: &traffic.Redirect{Scheme: "https", StatusCode: 302}}}}
		for _, failing := range []traffic.RouteRule{
			ruleFor(everyCall, weighted("missing", 1)), ruleFor(traffic.Match{Method: "GET"}, weighted("v1", 1)), redirect,
		} {
			routeCheckout(s, failing)
			c.fails(t, "UNAVAILABLE")
			routeCheckout(s)
			c.reaches(t, "checkout")
		}
	})
}

func TestLanguagesObeyTimeouts(t *testing.T) {
	eachLanguageClient(t, func(t *testing.T, s *xdsserver.Server, c client) {
		exportVersions(t, s, false, "checkout")
		// Without the rule's timeout, the call would succeed before the client's own deadline.
		slow := plainServer(t, "slow", grpc.UnaryInterceptor(func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			if deadline, _ := ctx.Deadline(); time.Until(deadline) < time.Second {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return handle(ctx, request)
		}))
		s.Export(xdsserver.Set("shop/slow", "west", slow))
		rule := ruleFor(everyCall, weighted("slow", 1))
		routeCheckout(s, rule)
		c.reaches(t, "slow")
		rule.Timeouts = &traffic.Timeouts{Request: new(traffic.Duration(200 * time.Millisecond))}
		routeCheckout(s, rule)
		c.fails(t, "DEADLINE_EXCEEDED")
	})
}

func TestLanguagesFailNoCallDuringRouteChanges(t *testing.T) {
	t.Parallel()
	for name, mtls := range map[string]bool{"plaintext": false, "mTLS": true} {
		t.Run(name, func(t *testing.T) {
			eachLanguage(t, func(t *testing.T, s *xdsserver.Server, l language) {
				changeRoutesUnderLoad(t, s, mtls, func() client { return l.client(t, l.bootstrap(t, s, "shop/frontend")) })
			})
		})
	}
}

func TestLanguagesServersEnforceAccessRules(t *testing.T) {
	eachLanguage(t, func(t *testing.T, s *xdsserver.Server, l language) {
		at := freePort(t).String()
		s.Export(offering(xdsserver.Set("shop/checkout", "west", at)))
		s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{})
		l.start(t, l.bootstrap(t, s, "shop/checkout"), "serve", at)
		as := func(caller string) *grpc.ClientConn { return channel(t, at, showing(s.SVID(caller, time.Now()))) }
		openStream(t, as("bank/teller"))

		s.Object(catalog.KindAccessPolicy, "shop/checkout", access.Policy{
			Allow: []access.Rule{
				{Callers: []access.Caller{"shop/*"}, GRPCMethods: []string{"test.Echo/Stream"}},
				{Callers: []access.Caller{"bank/reader"}, GRPCMethods: []string{"test.Other/*"}},
			},
			Deny: []access.Rule{{Callers: []access.Caller{"shop/batch"}}},
		})
		for _, caller := range []string{"bank/teller", "bank/reader", "shop/batch"} {
			conn := as(caller)
			client(func() (string, string, error) {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second) // Node never ends an allowed stream
				defer cancel()
				return "", "", conn.Invoke(ctx, "/test.Echo/Stream", &emptypb.Empty{}, &emptypb.Empty{})
			}).fails(t, "PermissionDenied")
		}
		openStream(t, as("shop/frontend"))
	})
}
