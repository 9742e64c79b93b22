package replica

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/peering/port"
)

// RecoverRegion makes the stopped replica of a data directory the only member of a region that has
// permanently lost its quorum. The other replicas must join again. It fails if enough of them are running to
// form a quorum.
func RecoverRegion(path string) (catalog.Replica, error) { return recoverRegion(path, false) }

// RecoverRegionAnyway is like [RecoverRegion], but does not check whether other replicas are running.
func RecoverRegionAnyway(path string) (catalog.Replica, error) { return recoverRegion(path, true) }

func recoverRegion(path string, skipRunningCheck bool) (catalog.Replica, error) {
	dir := datadir.Dir(path)
	info, err := dir.ReplicaInfo()
	if err != nil {
		return catalog.Replica{}, err
	}
	lock, err := dir.Lock()
	if err != nil {
		return catalog.Replica{}, err
	}
	defer lock.Close()
	if err := dir.Restored(); err != nil { // fails if a restore was interrupted
		return catalog.Replica{}, err
	}
	if _, err := os.Stat(dir.SealedCA()); err != nil {
		return catalog.Replica{}, fmt.Errorf("replica %s does not hold the certificate authority of region %s, because it was not a voter; recover the region on a former voter, which has the file %s",
			info.Replica.Name, info.Replica.Region, dir.SealedCA())
	}
	options := state.OfflineOptions{RaftID: info.Replica.RaftID(), Note: offlineAuditEntry("recover", info.Replica)}
	if skipRunningCheck {
		_, err = state.Recover(dir.Raft(), options)
		return info.Replica, err
	}
	isRunning, err := runningCheck(context.Background(), dir, info.TrustDomain)
	if err == nil {
		_, err = state.RecoverIfLost(dir.Raft(), options, isRunning)
	}
	return info.Replica, err
}

// runningCheck returns a function that checks whether another replica is running. The check authenticates the
// replica, because on some networks a middlebox accepts connections to any address.
func runningCheck(ctx context.Context, dir datadir.Dir, trustDomain string) (func(*catalog.Replica) bool, error) {
	source, err := identity.OpenSource(dir.IdentityDir())
	if err != nil {
		return nil, err
	}
	verifier, err := identity.LoadVerifier(trustDomain, dir.TrustList())
	if err != nil {
		return nil, err
	}
	localTLS := identity.TLS{Source: source, Verifier: verifier, Now: time.Now}
	return func(r *catalog.Replica) bool {
		expectedPeer := identity.AllowID(identity.ReplicaID(trustDomain, r.Region, r.Name))
		c, err := port.DialTLS(ctx, r.PeerAddress, localTLS.Client(port.GRPC, expectedPeer), 2*time.Second)
		return err == nil && c.Close() == nil
	}, nil
}

func offlineAuditEntry(action string, replica catalog.Replica) state.AuditEntry {
	host, _ := os.Hostname()
	return state.AuditEntry{
		Time: time.Now().UTC(), Actor: fmt.Sprintf("uid:%d@%s", os.Getuid(), replica.Name), From: "offline on " + host,
		Action: action, Detail: "the region carries on with replica " + replica.Name + " alone",
	}
}

// backupHeader is the first line of a backup file. The region's state follows it.
type backupHeader struct {
	Format      int    `json:"format"`
	TrustDomain string `json:"trustDomain"`
	Authority   string `json:"authority"`
	Region      string `json:"region"`
	// Taken is zero in [plainBackupFormat].
	Taken time.Time `json:"taken,omitzero"`
	// Network is empty for the default network.
	Network string `json:"network,omitempty"`
	// Keys hold the region's certificate authorities and gossip keys, sealed to the Recipients. If
	// there are no keys, WhyNoKeys has the reason. Release 0.5 and earlier wrote only Keys.
	Keys       []byte   `json:"keys,omitempty"`
	Recipients []string `json:"recipients,omitempty"`
	WhyNoKeys  string   `json:"whyNoKeys,omitempty"`
	// TrustList, Lineage and Seeds are what a replica needs to find and authenticate the other replicas.
	TrustList []byte            `json:"trustList"`
	Lineage   []byte            `json:"lineage,omitempty"`
	Seeds     []catalog.Replica `json:"seeds,omitempty"`
}

const (
	// In plainBackupFormat, which release 0.7 and earlier wrote, the state is not encrypted.
	plainBackupFormat, backupFormat = 1, 2
	maxBackupHeader                 = 8 << 20 // bytes
)

// RestoreOptions are the input of [Restore].
type RestoreOptions struct {
	// Place describes the replica to restore into. If the data directory still has its replica.json and
	// identity, only DataDir is used.
	Place
	Archive io.Reader
	// Key decrypts the backup. It is the private key of one of the backup's recipients. It is not
	// needed if the data directory still has the identity that it had when the backup was taken.
	Key string
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Runs is called for each replica of the region that is still running. Such a replica must be stopped, or
	// two copies of the region exist. If Runs is nil, no replica is contacted.
	Runs func(catalog.Replica)
	// Unconfirmed is called with the objects of a backup that is older than the deletions which the other regions remember; see
	// [catalog.Object.Unconfirmed]. It may be nil.
	Unconfirmed func([]*catalog.Object)

	network sockets.Network // nil, except for tests in virtual time
}

// Restore restores a region from a backup, with one replica as its only member. At its first start, the
// replica requests a new epoch from the authority region.
func Restore(o RestoreOptions) (catalog.Replica, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	archive := bufio.NewReaderSize(o.Archive, 64<<10)
	head, err := readBackupHeader(archive)
	if err != nil {
		return catalog.Replica{}, err
	}
	if o.Network != "" && storedNetwork(o.Network) != head.Network {
		return catalog.Replica{}, fmt.Errorf("region %s is in network %s, and --network says %s; omit --network, because a region cannot change its network",
			head.Region, cmp.Or(head.Network, catalog.DefaultNetwork), o.Network)
	}
	dir := datadir.Dir(o.DataDir)
	info, err := dir.ReplicaInfo()
	var replica catalog.Replica
	switch {
	case errors.Is(err, datadir.ErrNotFounded): // the directory holds no replica
		replica, err = o.restoreToEmpty(head, archive)
	case err == nil:
		replica, err = info.Replica, o.restoreInPlace(dir, info.Replica, head, archive)
	}
	if err == nil && o.Runs != nil {
		reportRunning(sockets.With(context.Background(), o.network), dir, head, o.Runs)
	}
	return replica, err
}

// restoreInPlace restores into a data directory that kept its identity.
func (o *RestoreOptions) restoreInPlace(dir datadir.Dir, replica catalog.Replica, head backupHeader, archive io.Reader) error {
	lock, err := dir.Lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := dir.FollowKey(&replica); err != nil { // the key may have been rotated since replica.json was written
		return err
	}
	own, err := dir.Keys()
	if err != nil {
		return err
	}
	return dir.Restoring(func() error {
		if err := o.restoreState(dir, replica, head, archive, cmp.Or(o.Key, own.Seal.Secret())); err != nil {
			return err
		}
		// Otherwise the first start would mistake the new, empty log for a lost one.
		return datadir.WriteJSON(dir.FoundingFile(), &datadir.Founding{Restored: true})
	})
}

// reportRunning contacts all replicas in the backup concurrently, and reports those that are running.
func reportRunning(ctx context.Context, dir datadir.Dir, head backupHeader, report func(catalog.Replica)) {
	isRunning, err := runningCheck(ctx, dir, head.TrustDomain)
	if err != nil {
		return // the restore has succeeded, and the agent reports this error when it starts
	}
	siblings := slices.DeleteFunc(slices.Clone(head.Seeds), func(r catalog.Replica) bool { return r.Region != head.Region })
	running := make([]bool, len(siblings))
	var wg sync.WaitGroup
	for i := range siblings {
		wg.Go(func() { running[i] = isRunning(&siblings[i]) })
	}
	wg.Wait()
	for i, r := range siblings {
		if running[i] {
			report(r)
		}
	}
}

// checksumField begins the header's line. Its value is the SHA-256 of the rest of the line. Release 0.8 and earlier ignore it, and do
// not write it.
const checksumField = `{"sha256":"`

// line encodes the header with its checksum.
func (h *backupHeader) line() ([]byte, error) {
	encoded, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	rest := fmt.Appendf(nil, "\",%s\n", encoded[1:])
	return fmt.Appendf(nil, "%s%x%s", checksumField, sha256.Sum256(rest), rest), nil
}

// failsChecksum reports whether a header's line is damaged. It has a checksum if either the field's name or its value is intact.
func failsChecksum(line []byte) bool {
	name, rest := len(checksumField), len(checksumField)+2*sha256.Size
	hasName := bytes.HasPrefix(line, []byte(checksumField))
	hasValue := len(line) > rest && string(line[name:rest]) == fmt.Sprintf("%x", sha256.Sum256(line[rest:]))
	return hasName != hasValue
}

func readBackupHeader(archive *bufio.Reader) (backupHeader, error) {
	var head backupHeader
	line, err := readLine(archive, maxBackupHeader)
	if err != nil {
		return head, fmt.Errorf("backup: %w", err)
	}
	if failsChecksum(line) {
		return head, errors.New("the backup is damaged: its header does not match its checksum")
	}
	if err := json.Unmarshal(line, &head); err != nil || head.Region == "" {
		return head, errors.New("backup: expected a file that federator backup wrote; this file has no backup header")
	}
	if head.Format != backupFormat && head.Format != plainBackupFormat {
		return head, fmt.Errorf("backup: format %d, expected %d; restore it with the release that wrote it", head.Format, backupFormat)
	}
	return head, nil
}

func readLine(r *bufio.Reader, limit int) ([]byte, error) {
	var line []byte
	for {
		part, err := r.ReadSlice('\n')
		line = append(line, part...)
		switch {
		case len(line) > limit:
			return nil, fmt.Errorf("the first line is longer than %d bytes", limit)
		case err == nil:
			return line, nil
		case errors.Is(err, io.EOF) && len(line) == 0:
			return nil, errors.New("the file is empty")
		case errors.Is(err, io.EOF):
			return nil, errors.New("the file is cut short, or is not a backup")
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		}
	}
}

func (o *RestoreOptions) restoreState(dir datadir.Dir, replica catalog.Replica, head backupHeader, archive io.Reader, key string) error {
	if head.Region != replica.Region {
		return fmt.Errorf("the backup is of region %s, the replica of %s; restore it on a replica of %s", head.Region, replica.Region, head.Region)
	}
	plain, err := head.openState(archive, key)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir.Raft(), 0o700); err != nil {
		return err
	}
	replica.JoinedAt = o.Now().UTC()
	manifest, err := state.Restore(dir.Raft(), plain, state.OfflineOptions{
		RaftID:           replica.RaftID(),
		Replica:          &replica,
		MayLackDeletions: head.mayLackDeletions(o.Now()),
		Note:             offlineAuditEntry(state.ActionRestore, replica),
	})
	if err != nil {
		return err
	}
	if len(manifest.Unconfirmed) > 0 && o.Unconfirmed != nil {
		o.Unconfirmed(manifest.Unconfirmed)
	}
	return os.RemoveAll(dir.MergeBaseFile()) // of an earlier restore
}

// mayLackDeletions reports whether the other regions may have dropped a tombstone that the backup lacks: because it has expired, or
// because release 0.8 or earlier was running. The margin allows for a region that was cut off when it was backed up.
func (h *backupHeader) mayLackDeletions(now time.Time) bool {
	const margin = 35 * 24 * time.Hour
	hadOtherRegions := slices.ContainsFunc(h.Seeds, func(r catalog.Replica) bool { return r.Region != h.Region })
	ranEarlierRelease := slices.ContainsFunc(h.Seeds, func(r catalog.Replica) bool {
		return r.MaxProtocol > 0 && r.MaxProtocol < raftprotocol.SignedVersions
	})
	return hadOtherRegions && (ranEarlierRelease || now.Sub(h.Taken) > catalog.TombstoneLifetime-margin)
}

// restoreToEmpty restores into an empty data directory. The CA in the backup signs the new replica's certificate.
func (o *RestoreOptions) restoreToEmpty(head backupHeader, archive io.Reader) (catalog.Replica, error) {
	if o.Region != "" && o.Region != head.Region {
		return catalog.Replica{}, fmt.Errorf("the backup is of region %s, and --region says %s; omit --region, or use the backup of %s", head.Region, o.Region, o.Region)
	}
	if len(head.Keys) == 0 {
		return catalog.Replica{}, errNoKeys
	}
	if o.Key == "" {
		return catalog.Replica{}, errors.New("restoring on a new machine requires the recovery key, or the key of another recipient of the backup; pass its file with --key-file")
	}
	regionKeys, ca, err := head.openKeys(o.Key)
	if err != nil {
		return catalog.Replica{}, err
	}
	o.Region, o.Network = head.Region, head.Network
	if o.Cluster == "" {
		if o.Cluster, err = head.onlyCluster(); err != nil {
			return catalog.Replica{}, err
		}
	}
	lock, err := o.claim()
	if err != nil {
		return catalog.Replica{}, err
	}
	defer lock.Close()
	dir, replica, replicaKeys, err := o.prepare()
	if err != nil {
		return catalog.Replica{}, err
	}
	// If the backup's CA has expired, backdate the certificate to the CA's expiry. The authority region renews both later.
	issuedAt := slices.MinFunc([]time.Time{o.Now(), ca.Certificate.NotAfter}, time.Time.Compare)
	if err := replicaKeys.Certify(ca, replica, issuedAt); err != nil {
		return catalog.Replica{}, err
	}
	secrets, err := regionKeys.Secrets(ca, replica.Recipient)
	if err != nil {
		return catalog.Replica{}, err
	}
	info := datadir.ReplicaInfo{Format: datadir.Format, TrustDomain: head.TrustDomain, Authority: head.Authority, Replica: replica, Seeds: head.Seeds}
	return replica, dir.Restoring(func() error {
		if err := o.restoreState(dir, replica, head, archive, o.Key); err != nil {
			return err
		}
		// Settle writes the replica's files. It needs no separate gossip keys (nil), because secrets has them.
		return dir.Settle(info, &datadir.Founding{Restored: true, Secrets: secrets}, head.TrustList, head.Lineage, nil)
	})
}
