package identity

import (
	"context"
	"crypto"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/podtoken"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/svid"
)

// maxPinsFile limits the size of the file with a gateway's pins, in bytes. A pin is the hash of a trusted root's public key.
const maxPinsFile = 16 << 10

// GatewayPod gets the certificate of a gateway's pod by its service account token, as "svid fetch" does.
type GatewayPod struct {
	trust    podTrust
	pinsFile string
}

// Flags registers the settings with which the pod finds and verifies the replicas.
func (g *GatewayPod) Flags(f *pflag.FlagSet, env func(string) string) {
	g.trust.flags(f, env)
	g.trust.audience = podtoken.GatewayAudience
	f.StringVar(&g.pinsFile, "pins-file", "/var/run/secrets/federator/pins", "a file with the current pins, which replace --pin; it is read again for each request")
}

// UseOrdinaryAudience expects the pod's token to have the audience of the trust domain. The default is a fixed audience, because a
// gateway's manifests may be applied before the trust domain is known. Call it after Flags.
func (g *GatewayPod) UseOrdinaryAudience() { g.trust.audience = "" }

// Place returns the region and the cluster of the pod.
func (g *GatewayPod) Place() (region, cluster string) { return g.trust.region, g.trust.cluster }

// Keeper returns a keeper, which writes the pod's certificate to dir and renews it. No replica is contacted until it runs.
func (g *GatewayPod) Keeper(a *cli.App, log *slog.Logger, dir string) (*svid.Keeper, error) {
	f, id, err := g.trust.fetcher()
	if err != nil {
		return nil, err
	}
	certify := func(ctx context.Context, key crypto.Signer) (*enroll.SVID, error) {
		f.reloadPins(g.pinsFile)
		return f.certify(ctx, key)
	}
	k := newKeeper(log)
	k.Dir, k.ID, k.Fetch = dir, id, f.client(id, certify, a.Timeout).fetch
	return k, nil
}

// reloadPins adopts the pins in the file if they differ from the configured ones. A pod learns of a planned root rotation from
// the replicas, but needs the file after a stolen root was replaced. A missing or invalid file changes nothing.
func (f *fetcher) reloadPins(path string) {
	text, err := files.Read(path, maxPinsFile)
	if err != nil {
		return
	}
	var pins []identity.KeyID
	for _, word := range splitCommas(strings.TrimSpace(string(text))) {
		pin, err := identity.ParseKeyID(word)
		if err != nil {
			return
		}
		pins = append(pins, pin)
	}
	if len(pins) > 0 && !slices.Equal(pins, f.pins) {
		f.pins = pins
		f.learned.Store(&pins)
	}
}

// drainTimeout limits how long a terminating pod tries to reach its Envoy, which may never have started.
const drainTimeout = 5 * time.Second

// Run renews the certificate in dir until ctx ends, and then calls drain. It retries after errors instead of exiting, because a
// container that exits makes the pod unready, which takes a working Envoy out of its load balancer.
func (g *GatewayPod) Run(ctx context.Context, a *cli.App, log *slog.Logger, dir string, drain func(context.Context) error) error {
	var keeper *svid.Keeper
	err := wait.Retry(ctx, log, "read the pod's token", wait.AnyError, func() (err error) {
		keeper, err = g.Keeper(a, log, dir)
		return err
	})
	if err == nil { // otherwise ctx ended before the token was read
		keeper.Retryable = wait.AnyError
		if err := keeper.Run(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	err = wait.Retry(ctx, log, "start draining", wait.AnyError, func() error { return drain(ctx) })
	if err == nil {
		log.Info("the gateway is draining")
	}
	return err
}
