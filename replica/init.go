package replica

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/registry"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/interfaces"
)

// Place is the name, locality and addresses of a new replica. Empty fields get a default.
type Place struct {
	DataDir string
	Region  string
	Cluster string
	Zone    string
	// Network names the network of the region, and is a DNS label. The workloads of one network connect
	// to each other directly. Default: the network of the region if it exists, else "default".
	Network string
	// Name is unique in the region; default: the host's name.
	Name string
	// PeerAddress, GossipAddress and DNSAddress are the host:port at which other machines reach the replica.
	// The defaults are this machine's primary address with port 7443, the same host with port 7946, and no
	// DNS.
	PeerAddress   string
	GossipAddress string
	DNSAddress    string
	// Build is the version of this binary, for display.
	Build string

	why string // explains how the addresses were chosen
}

// InitOptions describe the trust domain and the replica that [Init] creates.
type InitOptions struct {
	Place
	TrustDomain string
	// RecoveryRecipient is the public half of a recovery key that [NewRecoveryKey] created on another
	// machine. If it is empty, Init creates a recovery key.
	RecoveryRecipient string
	// Now is the clock; nil means time.Now.
	Now func() time.Time
}

// InitResult is the output of [Init]. The operator must store the recovery key.
type InitResult struct {
	Replica catalog.Replica
	// Addresses describes the advertised addresses, and why they were chosen.
	Addresses string
	// RecoveryKey decrypts the spare root when the authority region is lost. It is shown once and never
	// stored. It is empty if only a recipient was passed.
	RecoveryKey string
	// RecoveryRecipient is its public half, to which backups are encrypted.
	RecoveryRecipient string
	// RootPin is the SHA-256 of the root's key, which tokens pin.
	RootPin string
}

// Init creates a trust domain, its first region and that region's first replica.
func Init(o InitOptions) (InitResult, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	if err := identity.ValidateTrustDomain(o.TrustDomain); err != nil {
		return InitResult{}, err
	}
	key, recipient, err := o.recovery()
	if err != nil {
		return InitResult{}, err
	}
	lock, err := o.claim()
	if err != nil {
		return InitResult{}, err
	}
	defer lock.Close()
	dir, replica, keys, err := o.prepare()
	if err != nil {
		return InitResult{}, err
	}
	domain, err := newInitialKeys(o.TrustDomain, replica, recipient, o.Now())
	if err != nil {
		return InitResult{}, err
	}
	// Raft does not run yet, so the initial state goes into a file. The replica commits it at its first start.
	founding := datadir.Founding{
		Found: state.Found{TrustDomain: o.TrustDomain, Region: replica.Region, Epoch: 1, Authority: true,
			Founder: identity.SPKIKeyID(replica.PublicKey).String(), Replica: replica, Intermediate: domain.ca.Certificate.Raw},
		Secrets: domain.secrets,
		Trust:   &state.PutTrust{List: domain.trustList},
	}
	if err := keys.Certify(domain.ca, replica, o.Now()); err != nil {
		return InitResult{}, err
	}
	info := datadir.ReplicaInfo{Format: datadir.Format, TrustDomain: o.TrustDomain, Authority: replica.Region, Replica: replica}
	// Settle writes the replica's files. It needs no separate gossip keys (nil), because founding has them.
	if err := dir.Settle(info, &founding, domain.trustList, domain.lineage, nil); err != nil {
		return InitResult{}, err
	}
	return InitResult{Replica: replica, Addresses: o.addresses(), RecoveryKey: key,
		RecoveryRecipient: recipient, RootPin: identity.CertKeyID(domain.ca.Root).String()}, nil
}

type initialKeys struct {
	ca                 *identity.Intermediate
	secrets            *state.PutSecrets
	trustList, lineage []byte // both signed by the root
}

// newInitialKeys creates the CAs and secrets of the trust domain name. recovery is the public half of the recovery key.
func newInitialKeys(name string, first catalog.Replica, recovery string, now time.Time) (d initialKeys, err error) {
	lifetimes := rotation.Policy{}.Lifetimes()
	root, err := identity.NewRootFor(name, lifetimes.Root, now)
	if err != nil {
		return d, err
	}
	if d.ca, err = keystore.FirstIntermediate(root, first.Region, lifetimes.Intermediate, now); err != nil {
		return d, err
	}
	if d.secrets, err = keystore.First(root, d.ca, first.Recipient, recovery); err != nil {
		return d, err
	}
	plan, rotationSecrets, err := rotator.First(root, d.ca, recovery, now)
	if err != nil {
		return d, err
	}
	d.secrets.Secrets = append(d.secrets.Secrets, rotationSecrets...)
	d.lineage = rotationSecrets[0].Blob // rotator.First returns the lineage first
	regions := []*catalog.Region{{Name: first.Region, Intermediate: d.ca.Certificate.Raw}}
	d.trustList, err = root.SignList(registry.DesiredList(name, identity.List{}, regions, plan, now))
	return d, err
}

// recovery returns the recipient that was passed, or a new recovery key and its recipient.
func (o *InitOptions) recovery() (key, recipient string, err error) {
	if o.RecoveryRecipient == "" {
		return NewRecoveryKey()
	}
	if err := identity.ValidateRecipient(o.RecoveryRecipient); err != nil {
		return "", "", fmt.Errorf("recovery recipient: %w; create one with federator recovery-key FILE", err)
	}
	return "", o.RecoveryRecipient, nil
}

// NewRecoveryKey creates a recovery key. Pass its recipient to [Init], so that the key can decrypt the trust domain's root.
func NewRecoveryKey() (key, recipient string, err error) {
	seal, err := identity.NewSealKey()
	if err != nil {
		return "", "", err
	}
	return seal.Secret(), seal.Recipient(), nil
}

// claim validates the Place and locks its data directory, which must not hold a replica yet.
func (p *Place) claim() (lock *datadir.Lock, err error) {
	p.fillDefaults()
	if err := p.validate(); err != nil {
		return nil, err
	}
	return datadir.Dir(p.DataDir).Claim()
}

// prepare creates or loads the replica's keys in a locked directory, so that a repeated join uses the same keys.
func (p *Place) prepare() (datadir.Dir, catalog.Replica, datadir.Keys, error) {
	dir := datadir.Dir(p.DataDir)
	keys, err := dir.Keys()
	if err != nil {
		return dir, catalog.Replica{}, datadir.Keys{}, err
	}
	spki, err := keys.Source.SPKI()
	if err != nil {
		return dir, catalog.Replica{}, datadir.Keys{}, err
	}
	disk, err := dir.DiskID()
	if err != nil {
		return dir, catalog.Replica{}, datadir.Keys{}, err
	}
	return dir, catalog.Replica{
		Name: p.Name, Region: p.Region, Cluster: p.Cluster, Zone: p.Zone, Network: storedNetwork(p.Network), DiskID: disk,
		PeerAddress: p.PeerAddress, GossipAddress: p.GossipAddress, DNSAddress: p.DNSAddress,
		Recipient: keys.Seal.Recipient(), PublicKey: spki,
		MinProtocol: state.MinProtocol, MaxProtocol: state.Protocol, Build: p.Build,
	}, keys, nil
}

// storedNetwork returns the value of [catalog.Replica.Network] for the name of a network. The default network is stored as "".
func storedNetwork(name string) string {
	if name == catalog.DefaultNetwork {
		return ""
	}
	return name
}

func (p *Place) fillDefaults() {
	if p.Name == "" {
		host, _ := os.Hostname()
		host, _, _ = strings.Cut(strings.ToLower(host), ".")
		p.Name = strings.Trim(strings.Map(labelRune, host), "-")
	}
	p.locate(interfaces.Look)
}

func labelRune(r rune) rune {
	if (r >= 'a' && r <= 'z') || (r >= '0' && r <= '9') {
		return r
	}
	return '-'
}

func (p *Place) validate() error {
	var errs []error
	if p.DataDir == "" {
		errs = append(errs, errors.New("expected a data directory; pass --data-dir"))
	}
	errs = append(errs, catalog.ValidateLabel("region", p.Region), catalog.ValidateCluster(p.Cluster), catalog.ValidateLabel("name", p.Name))
	if p.Zone != "" {
		errs = append(errs, catalog.ValidateLabel("zone", p.Zone))
	}
	if p.Network != "" {
		errs = append(errs, catalog.ValidateLabel("network", p.Network))
	}
	errs = append(errs, validateReachable("peer address", p.PeerAddress), validateReachable("gossip address", p.GossipAddress))
	if p.DNSAddress != "" {
		errs = append(errs, addresses.ValidateHostPort("DNS address", p.DNSAddress))
	}
	return errors.Join(errs...)
}

// HasReplica reports whether a data directory holds a replica, including one that has left its region.
func HasReplica(dir string) bool { return datadir.HasReplica(dir) }

// Vacate empties a data directory whose replica has left its region, so that it can join again with a new
// key. It reports whether it emptied the directory.
func Vacate(dir string) (bool, error) { return datadir.Vacate(dir) }
