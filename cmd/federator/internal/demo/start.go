package demo

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/host/cpuwait"
	"github.com/federator/federator/internal/wait"
)

const (
	// readyWithin limits the start of the federation. That takes seconds on an idle machine, and minutes on a busy one.
	readyWithin = 4 * time.Minute
	// joinTries is the number of attempts to join, because a busy machine may respond too late. Repeating a join is safe.
	joinTries = 3
)

// Start starts the federation. It creates the first replica with init, adds the others with join, and runs an agent for
// each. It returns when every replica answers for every region and dev.json is written. It resumes the state of an earlier
// run, if the directory has one.
func (l *Lab) Start(ctx context.Context) error {
	record := cpuwait.Keep(l.runningProcesses)
	defer record.End()
	began := time.Now()
	err := l.start(ctx)
	shortage := describeCPUShortage(record.Longest(began, time.Now()), time.Since(began))
	switch {
	case shortage == "" || ctx.Err() != nil:
	case err != nil:
		return fmt.Errorf("%w\n%s, and start the demo again", err, shortage)
	default:
		l.Say("%s, or expect problems on the web page.", shortage)
	}
	if err == nil {
		l.progress("ready")
	}
	return err
}

func (l *Lab) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, readyWithin, fmt.Errorf("the federation was not ready within %v", readyWithin))
	defer cancel()
	if err := os.Remove(l.manifest()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	l.progress("demo endpoints")
	for _, s := range sites() {
		if err := l.prepare(s); err != nil {
			return err
		}
	}
	if err := l.writeCanaryRoute(); err != nil {
		return err
	}
	if err := l.resume(); err != nil {
		return err
	}
	first := l.Replicas[0]
	if err := l.initFirst(ctx, first); err != nil {
		return l.withExitLogs(ctx, err)
	}
	group, joinCtx := errgroup.WithContext(ctx)
	for _, s := range sites() {
		group.Go(func() error { return l.joinRegion(joinCtx, first, l.replicasIn(s.region)) })
	}
	if err := group.Wait(); err != nil {
		return l.withExitLogs(ctx, err)
	}
	l.progress("waiting until every replica answers for every region")
	if err := l.awaitAllAnswers(ctx); err != nil {
		return l.withExitLogs(ctx, err)
	}
	if err := l.declareCapacity(ctx); err != nil {
		return l.withExitLogs(ctx, err)
	}
	if err := l.startCallers(ctx); err != nil {
		return l.withExitLogs(ctx, err)
	}
	return l.writeManifest()
}

// prepare writes a region's services file and starts its endpoints.
func (l *Lab) prepare(s site) error {
	if err := os.MkdirAll(filepath.Join(l.dir, s.region), 0o700); err != nil {
		return err
	}
	path := l.servicesFile(s)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		if err := os.WriteFile(path, []byte(l.services(s)), 0o600); err != nil {
			return err
		}
	}
	return l.startEndpoints(s.region)
}

func (l *Lab) servicesFile(s site) string { return filepath.Join(l.dir, s.region, "services.yaml") }

func (l *Lab) startEndpoints(region string) error {
	args := []string{"dev-endpoints"}
	for _, e := range l.endpointsIn(region, "") {
		args = append(args, fmt.Sprintf("%s@%s/%s=%s", e.Service, e.Region, e.Zone, e.Address))
	}
	return l.launch(region, filepath.Join(l.dir, region, "endpoints.log"), args...)
}

// resume starts the agents of an earlier run without waiting for any, because none becomes ready without a Raft quorum.
func (l *Lab) resume() error {
	for _, r := range l.Replicas {
		if !joined(r) {
			continue
		}
		if err := l.startAgent(r); err != nil {
			return err
		}
	}
	return nil
}

func (l *Lab) initFirst(ctx context.Context, r *Replica) error {
	if joined(r) {
		return nil
	}
	l.progress("%s creates the trust domain %s and the region %s", r.Name, l.TrustDomain, r.Region)
	args := append([]string{"init", "--trust-domain", l.TrustDomain, "--recovery-key-file", filepath.Join(l.dir, "recovery.key")}, localityFlags(r)...)
	if _, err := l.Federator(ctx, args...); err != nil {
		return err
	}
	return l.startAgent(r)
}

// joinRegion joins a region's replicas in turn. The first gets its token from the federation's first replica, and the others
// from their own region.
func (l *Lab) joinRegion(ctx context.Context, founder *Replica, replicas []*Replica) error {
	issuer := founder
	for _, r := range replicas {
		if !joined(r) {
			if err := l.join(ctx, issuer, r); err != nil {
				return err
			}
		}
		if issuer.Region != r.Region {
			issuer = r
		}
	}
	return nil
}

func (l *Lab) join(ctx context.Context, issuer, r *Replica) error {
	if err := l.awaitReady(ctx, issuer); err != nil {
		return err
	}
	token, err := l.run(ctx, "TOKEN=$(federator token create --socket "+issuer.Socket+")", "token", "create", "--socket", issuer.Socket)
	if err != nil {
		return err
	}
	flags := localityFlags(r)
	args := append([]string{"join", strings.TrimSpace(string(token))}, flags...)
	for tries := 1; ; tries++ {
		_, err := l.run(ctx, "federator join $TOKEN "+strings.Join(flags, " "), args...)
		if err == nil {
			break
		}
		if tries == joinTries || ctx.Err() != nil {
			return err
		}
	}
	if issuer.Region != r.Region {
		l.progress("%s joins and creates the region %s", r.Name, r.Region)
	} else {
		l.progress("%s joins", r.Name)
	}
	return l.startAgent(r)
}

func joined(r *Replica) bool {
	_, err := os.Stat(filepath.Join(r.dir, "replica.json"))
	return err == nil
}

// localityFlags are the flags that init and join share.
func localityFlags(r *Replica) []string {
	return []string{
		"--region", r.Region, "--cluster", r.site.cluster, "--zone", r.zone, "--name", r.Name, "--data-dir", r.dir,
		"--peer-address", r.RPC, "--gossip-address", r.Gossip, "--dns-address", r.DNS,
	}
}

func (l *Lab) startAgent(r *Replica) error {
	_, xds, _ := strings.Cut(r.XDS, ":")
	args := []string{"agent", "--data-dir", r.dir, "--services", l.servicesFile(r.site), "--dns", r.DNS, "--http", r.HTTP, "--xds-port", xds}
	if err := l.recordCommand("federator %s &", strings.Join(args, " ")); err != nil {
		return err
	}
	return l.launch(r.Name, filepath.Join(l.dir, r.Region, r.Name+".log"), args...)
}

func (l *Lab) awaitReady(ctx context.Context, r *Replica) error {
	client := &http.Client{Timeout: time.Second}
	defer client.CloseIdleConnections()
	return l.await(ctx, r.Name+" to be ready", func() error {
		if !l.running(r.Name) {
			return errEnded
		}
		return expectOK(client, r.HTTP, "/readyz")
	})
}

func expectOK(client *http.Client, address, path string) error {
	response, err := client.Get("http://" + address + path)
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s says %s", path, response.Status)
	}
	return nil
}

var errEnded = errors.New("its process ended")

// awaitAllAnswers waits until every replica answers with every endpoint of every region.
func (l *Lab) awaitAllAnswers(ctx context.Context) error {
	for _, r := range l.Replicas {
		if err := l.awaitReady(ctx, r); err != nil {
			return err
		}
		for _, s := range sites() {
			name := "checkout.shop.svc." + s.region + ".region." + l.Zone + "."
			want := len(l.nearest(r, s.region))
			err := l.await(ctx, r.Name+" to answer "+name, func() error {
				addresses, err := lookupA(ctx, r.DNS, name)
				if err == nil && len(addresses) != want {
					err = fmt.Errorf("expected %d addresses, found %d", want, len(addresses))
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// nearest returns the endpoints of shop/checkout in a region that a replica prefers while all are healthy. In its own
// region, those are the ones in its zone.
func (l *Lab) nearest(r *Replica, region string) []*Endpoint {
	return slices.DeleteFunc(l.endpointsIn(region, "shop/checkout"), func(e *Endpoint) bool {
		return r.Region == region && e.Zone != r.zone
	})
}

// await retries until try succeeds, ctx ends, or try returns errEnded.
func (l *Lab) await(ctx context.Context, what string, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if errors.Is(err, errEnded) {
			return fmt.Errorf("waiting for %s: %w", what, err)
		}
		if !wait.For(ctx, 20*time.Millisecond) {
			return fmt.Errorf("waiting for %s: %w; last: %w", what, context.Cause(ctx), err)
		}
	}
}

// withExitLogs adds the last log lines of every replica that has exited.
func (l *Lab) withExitLogs(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), context.Canceled) {
		return err
	}
	for _, r := range l.Replicas {
		if p := l.process(r.Name); p != nil && !p.Running() {
			path := filepath.Join(l.dir, r.Region, r.Name+".log")
			err = fmt.Errorf("%w\n%s ended (%s); the end of its log:\n%s", err, r.Name, exitReason(p), child.Tail(path, 15))
		}
	}
	return err
}
