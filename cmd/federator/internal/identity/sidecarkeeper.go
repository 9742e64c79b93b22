package identity

import (
	"context"
	"crypto"
	"log/slog"
	"strings"

	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/svid"
)

// SidecarPod gets the certificate of an injected pod by its service account token, as "svid fetch" does.
type SidecarPod struct{ trust podTrust }

// Flags registers the settings with which the pod finds and verifies the replicas.
func (s *SidecarPod) Flags(f *pflag.FlagSet, env func(string) string) { s.trust.flags(f, env) }

// Place returns the pod's trust domain and region.
func (s *SidecarPod) Place() (trustDomain, region string) { return s.trust.trustDomain, s.trust.region }

// Keeper returns a keeper, which writes the pod's certificate to dir and renews it. No replica is contacted until it runs.
//
// A pod's environment never changes, so the keeper saves the pins (hashes of the root keys) of each response in pinsFile.
// A container that restarts then continues from the newest roots.
func (s *SidecarPod) Keeper(a *cli.App, log *slog.Logger, dir, pinsFile string) (*svid.Keeper, error) {
	f, id, err := s.trust.fetcher()
	if err != nil {
		return nil, err
	}
	certify := func(ctx context.Context, key crypto.Signer) (*enroll.SVID, error) {
		f.reloadPins(pinsFile)
		got, err := f.certify(ctx, key)
		if err != nil {
			return nil, err
		}
		pins := lists.Strings(got.Pins)
		if err := files.WriteIfChanged(pinsFile, []byte(strings.Join(pins, ",")), 0o644); err != nil {
			log.Warn("could not save the root pins", "error", err)
		}
		return got, nil
	}
	k := newKeeper(log)
	k.Dir, k.ID, k.Fetch = dir, id, f.client(id, certify, a.Timeout).fetch
	return k, nil
}
