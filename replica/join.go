package replica

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/token"
)

// JoinOptions are the input of [Join].
type JoinOptions struct {
	Place
	Token token.Token
	// Try asks the admitting replica to connect to the new replica's addresses, on which this machine listens
	// during the join. The first replica of a region also connects to a few workloads of the other regions in
	// its network. Unreachable addresses are reported as warnings.
	Try bool
	// Progress, if set, is called with a description of each step.
	Progress func(step string)
	Log      *slog.Logger
	// Now is the clock; nil means time.Now.
	Now func() time.Time
}

// JoinResult describes the replica that has joined.
type JoinResult struct {
	Replica catalog.Replica
	// Addresses describes the advertised addresses, and why they were chosen.
	Addresses   string
	TrustDomain string
	Epoch       uint64
	// Founding is true if the replica is the first of its region.
	Founding bool
	Warnings []string
}

// Join redeems a token and writes everything that the replica needs into the data directory. Until it
// succeeds, it writes only the replica's keys. It is safe to call again with the same token and directory.
func Join(ctx context.Context, o JoinOptions) (JoinResult, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if done, ok := o.joinedAlready(); ok {
		return done, nil
	}
	lock, err := o.claim()
	if err != nil {
		return JoinResult{}, err
	}
	defer lock.Close()
	dir, replica, keys, err := o.prepare()
	if err != nil {
		return JoinResult{}, err
	}
	caKey, err := dir.FoundingKey(keys.Seal) // becomes the key of the region's CA, if this join creates the region
	if err != nil {
		return JoinResult{}, err
	}
	names, ips := identity.NamesAt(replica.PeerAddress)
	connectivity := addresses.JoinTrial{Self: replica, Dir: dir, Seal: keys.Seal, Log: o.Log}
	var trial *enroll.Trial // the listeners for the connection test; nil without one
	if o.Try {
		trial = connectivity.Listen(ctx)
	}
	if trial != nil {
		defer trial.Close()
	}
	replica.Network = o.Network // prepare turned "default" into "", which in a request means "the region's network"
	joiner := &enroll.Joiner{Now: o.Now, Progress: o.Progress}
	admitted, err := joiner.Join(ctx, o.Token, enroll.Request{
		Replica: replica, Key: keys.Source.Signer(), IntermediateKey: caKey, DNSNames: names, IPs: ips, Trial: trial,
	})
	if err != nil {
		return JoinResult{}, err
	}
	replica.Network = admitted.Network
	founding, err := storeAdmission(admitted, replica, keys, caKey, o.Now())
	if err != nil {
		return JoinResult{}, fmt.Errorf("read the join response for %s: %w", admitted.Address, err)
	}
	info := datadir.ReplicaInfo{Format: datadir.Format, TrustDomain: admitted.TrustDomain, Authority: admitted.AuthorityRegion,
		Replica: replica, Seeds: admitted.Directory}
	if err := dir.Settle(info, founding, admitted.TrustList, admitted.Lineage, admitted.SealedKeyring); err != nil {
		return JoinResult{}, err
	}
	if err := dir.RemoveFoundingKey(); err != nil { // the key was stored only so that a retry sends the same request
		return JoinResult{}, err
	}
	warnings := append(admitted.Warnings, connectivity.TryUDP(ctx, trial, admitted, o.Token.Region)...)
	if o.Try {
		warnings = append(warnings, connectivity.TryNetwork(ctx, admitted)...)
	}
	return JoinResult{Replica: replica, Addresses: o.addresses(), TrustDomain: admitted.TrustDomain, Epoch: admitted.Epoch,
		Founding: admitted.Founding, Warnings: warnings}, nil
}

// joinedAlready reports whether the data directory already holds the replica that the options describe.
func (o *JoinOptions) joinedAlready() (JoinResult, bool) {
	info, err := datadir.Dir(o.DataDir).ReplicaInfo()
	if err != nil {
		return JoinResult{}, false
	}
	conflicts := func(passed, stored string) bool { return passed != "" && passed != stored }
	addressesDiffer := conflicts(o.PeerAddress, info.Replica.PeerAddress) || conflicts(o.GossipAddress, info.Replica.GossipAddress) ||
		conflicts(o.Network, info.Replica.NetworkName())
	o.fillDefaults() // only now, so that a default address is no conflict
	sameIdentity := info.TrustDomain == o.Token.TrustDomain &&
		info.Replica.Region == o.Region && info.Replica.Name == o.Name && info.Replica.Cluster == o.Cluster
	return JoinResult{Replica: info.Replica, TrustDomain: info.TrustDomain,
		Warnings: []string{"this data directory has joined already; nothing was changed"}}, sameIdentity && !addressesDiffer
}

// storeAdmission stores the replica's certificate. For the first replica of a region, it also returns the region's initial state.
func storeAdmission(a *enroll.Result, replica catalog.Replica, keys datadir.Keys, caKey crypto.Signer, now time.Time) (*datadir.Founding, error) {
	if !a.Founding {
		return nil, keys.Source.Replace(a.Chain)
	}
	keyDER, err := identity.MarshalKey(caKey)
	if err != nil {
		return nil, err
	}
	ca, err := loadIntermediate(a.Intermediate, a.Roots, keyDER)
	if err != nil {
		return nil, err
	}
	if err := keys.Certify(ca, replica, now); err != nil {
		return nil, err
	}
	secrets, err := keystore.ForRegion(ca, replica.Recipient, a.SealedKeyring)
	if err != nil {
		return nil, err
	}
	// An error leaves no plan, and so no spare root. The region then gets that with the answer to its first report.
	lineage, _ := identity.ReadLineage(a.Lineage)
	if plan, err := rotation.Read(lineage); err == nil {
		secrets.Secrets = append(secrets.Secrets, rotator.SpareSecrets(plan, a.SealedSpares)...)
	}
	return &datadir.Founding{
		Found: state.Found{TrustDomain: a.TrustDomain, Region: replica.Region, Epoch: a.Epoch,
			Founder: identity.SPKIKeyID(replica.PublicKey).String(), Replica: replica, Intermediate: a.Intermediate},
		Secrets: secrets,
	}, nil
}

// loadIntermediate loads an intermediate CA with whichever of the roots signed it.
func loadIntermediate(cert []byte, roots [][]byte, key []byte) (*identity.Intermediate, error) {
	err := errors.New("the join response has the region's certificate, but no root certificate")
	for _, root := range roots {
		var ca *identity.Intermediate
		if ca, err = identity.OpenIntermediate(cert, root, key); err == nil {
			return ca, nil
		}
	}
	return nil, err
}
