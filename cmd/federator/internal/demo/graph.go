package demo

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/xds/inprocess"
)

// These services give the demo a call graph. eu-central has no paymentsService, so that some calls cross regions.
const (
	paymentsService  = "pay/payments"
	inventoryService = "stock/inventory"
)

// dependency is a steady trickle of calls to a service.
type dependency struct {
	service string
	pause   time.Duration
	// failEvery makes every nth call fail, unless it is zero.
	failEvery int
}

// dependencies lists what each identity calls, besides the frontend's calls to shop/checkout.
func dependencies() map[string][]dependency {
	return map[string][]dependency{
		"shop/frontend": {{service: "shop/catalog", pause: 150 * time.Millisecond}, {service: ordersService, pause: 200 * time.Millisecond}},
		"shop/checkout": {
			{service: paymentsService, pause: 300 * time.Millisecond, failEvery: 30},
			{service: inventoryService, pause: 500 * time.Millisecond},
		},
		"shop/catalog": {{service: inventoryService, pause: 400 * time.Millisecond}},
	}
}

// callDependencies makes the calls of [dependencies] in every region until ctx ends, so that "federator top" and the web page have
// traffic to show. It calls started once for each region, when its [ordersService] server is configured or has failed.
func (l *Lab) callDependencies(ctx context.Context, started func()) {
	var calling sync.WaitGroup
	defer calling.Wait()
	for _, s := range sites() {
		calling.Go(func() {
			reportStarted := sync.OnceFunc(started)
			defer reportStarted()
			if err := l.serveOrders(ctx, s, reportStarted); err != nil && ctx.Err() == nil {
				l.Say("cannot serve %s in %s: %v", ordersService, s.region, err)
			}
		})
		for identity, called := range dependencies() {
			calling.Go(func() { l.runCaller(ctx, s.region, identity, called) })
		}
	}
}

func (l *Lab) runCaller(ctx context.Context, region, identity string, called []dependency) {
	err := l.asWorkload(ctx, region, identity, func(bootstrap []byte) error {
		var calling errgroup.Group
		for _, d := range called {
			calling.Go(func() error { return d.call(ctx, bootstrap) })
		}
		return calling.Wait()
	})
	if err != nil {
		l.Say("%s in %s cannot call other services: %v", identity, region, err)
	}
}

// asWorkload calls work with the xDS bootstrap of an identity, and renews its certificate until work returns.
func (l *Lab) asWorkload(ctx context.Context, region, identity string, work func(bootstrap []byte) error) error {
	_, node, _ := strings.Cut(identity, "/")
	svid := filepath.Join(l.dir, region, "svid-"+node)
	l.retryInRegion(ctx, region, "svid", "issue", identity, "--out", svid)
	bootstrap, ok := l.retryInRegion(ctx, region, "xds", "bootstrap", "--svid", svid, "--node", "demo-"+node)
	if !ok { // ctx has ended
		return nil
	}
	var renewing sync.WaitGroup
	defer renewing.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	renewing.Go(func() { l.keepCertified(ctx, region, identity, svid) })
	return work(bootstrap)
}

func (l *Lab) keepCertified(ctx context.Context, region, identity, dir string) {
	for wait.For(ctx, time.Hour) {
		l.retryInRegion(ctx, region, "svid", "issue", identity, "--out", dir)
	}
}

// retryInRegion runs a command at any replica of a region. It tries until the command succeeds or ctx ends.
func (l *Lab) retryInRegion(ctx context.Context, region string, args ...string) (out []byte, ok bool) {
	for {
		for _, r := range l.replicasIn(region) {
			if out, err := l.runUnrecorded(ctx, append(args, "--socket", r.Socket)...); err == nil {
				return out, true
			}
		}
		if !wait.For(ctx, 5*time.Second) { // no replica answered; the user may have killed the region
			return nil, false
		}
	}
}

func (d dependency) call(ctx context.Context, bootstrap []byte) error {
	resolver, err := inprocess.Resolver(bootstrap) // each client in this process has its own bootstrap
	if err != nil {
		return err
	}
	credentials, err := xdscredentials.NewClientCredentials(xdscredentials.ClientOptions{FallbackCreds: insecure.NewCredentials()})
	if err != nil {
		return err
	}
	namespace, name, _ := strings.Cut(d.service, "/")
	conn, err := grpc.NewClient("xds:///"+name+"."+namespace, grpc.WithResolvers(resolver), grpc.WithTransportCredentials(credentials),
		grpc.WithNoProxy())
	if err != nil {
		return err
	}
	for n := 1; wait.For(ctx, d.pause); n++ {
		var request healthpb.HealthCheckRequest
		if d.failEvery > 0 && n%d.failEvery == 0 {
			request.Service = "unknown" // answered with NOT_FOUND
		}
		ctx, cancel := context.WithTimeout(ctx, extraWait)
		_, _ = healthpb.NewHealthClient(conn).Check(ctx, &request) // the client's load reports count the result
		cancel()
	}
	return conn.Close()
}
