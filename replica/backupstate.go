package replica

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/operator"
)

// Objects can have credentials, such as a header that a route sets. So the state in a backup is encrypted: to the recipients
// of its keys, and to the region's replicas, which can then restore it in place without a key. The SHA-256 of the encrypted
// state ends the file, so that damage is found without a key too.

// writeBackupState writes what follows the header of a backup.
func (r *Replica) writeBackupState(ctx context.Context, w io.Writer, head []byte) error {
	var header backupHeader
	if err := json.Unmarshal(head, &header); err != nil {
		return err
	}
	readers := append(header.Recipients, r.info.Replica.Recipient)
	for _, replica := range header.Seeds {
		if replica.Region == header.Region && identity.ValidateRecipient(replica.Recipient) == nil {
			readers = append(readers, replica.Recipient)
		}
	}
	digest := sha256.New()
	sealed, err := identity.SealTo(io.MultiWriter(w, digest), readers...)
	if err != nil {
		return err
	}
	if _, err := r.region.Backup(ctx, sealed); err != nil {
		return err
	}
	if err := sealed.Close(); err != nil {
		return err
	}
	_, err = w.Write(digest.Sum(nil))
	return err
}

// readSealedState returns the encrypted state that follows the header, if it has its digest.
func readSealedState(archive io.Reader) ([]byte, error) {
	all, err := io.ReadAll(archive)
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	end := max(0, len(all)-sha256.Size)
	if digest := sha256.Sum256(all[:end]); !bytes.Equal(digest[:], all[end:]) {
		return nil, errors.New("the backup is damaged or incomplete: its state does not match its checksum")
	}
	return all[:end], nil
}

// openState decrypts the state that follows the header, with the private key of a recipient or of a replica.
func (h *backupHeader) openState(archive io.Reader, secret string) (io.Reader, error) {
	if h.Format == plainBackupFormat {
		return archive, nil
	}
	key, err := identity.ParseSealKey(secret)
	if err != nil {
		return nil, fmt.Errorf("the key of the backup: %w", err)
	}
	sealed, err := readSealedState(archive)
	if err != nil {
		return nil, err
	}
	plain, err := identity.UnsealFrom(bytes.NewReader(sealed), key)
	if errors.Is(err, identity.ErrNotRecipient) {
		return nil, fmt.Errorf("the backup is %w, whose recipient is %s; pass --key-file with the recovery key, "+
			"or with the key of a --recipient of the backup", err, key.Recipient())
	}
	return plain, err
}

// OpenBackup returns the state in a backup, as [state.ReadBackup] reads it. key is the private key of a recipient.
func OpenBackup(backup io.Reader, key string) (io.Reader, error) {
	archive := bufio.NewReader(backup)
	head, err := readBackupHeader(archive)
	if err != nil {
		return nil, err
	}
	if key == "" && head.Format != plainBackupFormat {
		return nil, errors.New("the backup is encrypted; pass --key-file with the recovery key, or with the key of a --recipient of the backup")
	}
	return head.openState(archive, key)
}

// ObjectsOfBackup returns a service that lists the objects in a backup. key is the private key of a recipient.
func ObjectsOfBackup(backup io.Reader, key string, registry kinds.Registry) (*objectapi.Service, error) {
	plain, err := OpenBackup(backup, key)
	if err != nil {
		return nil, err
	}
	_, st, err := state.ReadBackup(plain)
	if err != nil {
		return nil, err
	}
	return operator.ObjectsOfBackup(registry, st)
}
