package acme

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/ingress/zonerecords"
	"github.com/federator/federator/internal/api/acmepb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/rpc"
)

const (
	// maxKeys keeps the keys, together with the others of a backup, within the 64 KiB that can be sealed.
	maxKeys     = 100
	secretBytes = 32
)

// key is a TSIG key, as it is sealed.
type key struct {
	Name    string    `json:"name"`
	Secret  []byte    `json:"secret"`
	Created time.Time `json:"created"`
}

// describe leaves the secret out.
func (k key) describe() *acmepb.Key {
	name := zonerecords.ParseKeyName(k.Name)
	created := k.Created.Truncate(time.Second)
	return &acmepb.Key{Namespace: name.Namespace, Name: name.Name, Cluster: name.Cluster, TsigName: k.Name, Created: timestamppb.New(created)}
}

func (k key) credential() provenance.Credential {
	name := zonerecords.ParseKeyName(k.Name)
	return provenance.ACMEKey(name.Namespace, name.Name, k.Secret)
}

// isRevoked reports whether a key was deleted. The vault has such a key again after a restore.
func (s *Service) isRevoked(k key) bool { return s.Provenance.IsRevokedACMEKey(k.credential()) }

func indexOf(keys []key, name string) int {
	return slices.IndexFunc(keys, func(k key) bool { return k.Name == name })
}

// keyring is one generation of the vault. It is never changed.
type keyring struct {
	keys       []key
	generation uint64
}

// keys decodes each generation only once, because it runs before a message is authenticated.
func (s *Service) keys() (keys []key, generation uint64, err error) {
	content, generation, err := s.Vault.Open()
	if err != nil || content == nil {
		return nil, generation, err
	}
	if known := s.decoded.Load(); known != nil && known.generation == generation {
		return known.keys, generation, nil
	}
	if err := json.Unmarshal(content, &keys); err != nil {
		return nil, generation, err
	}
	s.decoded.Store(&keyring{keys, generation})
	return keys, generation, nil
}

// find returns the zero value for a key that is unknown or revoked.
func (s *Service) find(name string) key {
	keys, _, _ := s.keys() // check reports a secret that cannot be opened
	if i := indexOf(keys, name); i >= 0 && !s.isRevoked(keys[i]) {
		return keys[i]
	}
	return key{}
}

func (s *Service) secretOf(name string) []byte { return s.find(name).Secret }

// changeKeys writes the audit entry first, so that no change is without one. It also drops the revoked keys.
func (s *Service) changeKeys(ctx context.Context, by state.Meta, entry *state.Audit, change func([]key) ([]key, error)) error {
	for audited := false; ; audited = true {
		if err := s.Raft.CatchUp(ctx); err != nil {
			return apierror.Refused(err)
		}
		keys, generation, err := s.keys()
		if err != nil {
			return apierror.Unmet("LOCKED", "this replica cannot unseal the keys: %v; if it has just joined, try again in a few seconds", err)
		}
		if keys, err = change(slices.DeleteFunc(slices.Clone(keys), s.isRevoked)); err != nil {
			return err
		}
		content, _ := json.Marshal(keys) // it has only texts and times
		write, err := s.Vault.Seal(content, generation)
		if err == nil && !audited {
			_, err = s.Raft.Propose(ctx, by, entry)
		}
		if err == nil {
			_, err = s.Raft.Propose(ctx, by, write)
		}
		if !errors.Is(err, state.ErrConflict) {
			return apierror.Refused(err)
		}
	}
}

type keysServer struct {
	acmepb.UnimplementedKeysServer
	service *Service
}

func (k keysServer) nameOf(r *acmepb.KeyRequest) (zonerecords.KeyName, error) {
	name := zonerecords.KeyName{Name: r.GetName(), Namespace: r.GetNamespace(), Cluster: k.service.Self.Cluster}
	if err := errors.Join(catalog.ValidateLabel("namespace", name.Namespace), catalog.ValidateLabel("name", name.Name)); err != nil {
		return name, apierror.Invalid("%v", err)
	}
	return name, nil
}

// Create implements [acmepb.KeysServer].
func (k keysServer) Create(ctx context.Context, r *acmepb.KeyRequest) (*acmepb.Key, error) {
	name, err := k.nameOf(r)
	if err != nil {
		return nil, err
	}
	if k.service.Zone.Zone == "" {
		return nil, apierror.Unmet("NO_ZONE", "this replica has no public zone; set publicDNS.zone and publicDNS.updateListen in its configuration")
	}
	created := key{Name: name.String(), Secret: make([]byte, secretBytes), Created: k.service.Provenance.Now().UTC()}
	_, _ = rand.Read(created.Secret) // it never fails
	if err := k.service.Provenance.CheckCreator(ctx); err != nil {
		return nil, rpc.Error(codes.PermissionDenied, rpc.ReasonNotAllowed, err.Error())
	}
	by := k.service.Caller(ctx)
	err = k.service.changeKeys(ctx, by, &state.Audit{Action: "acme-key-create", Target: created.Name}, func(keys []key) ([]key, error) {
		switch {
		case indexOf(keys, created.Name) >= 0:
			return nil, apierror.Unmet("EXISTS", "key %s/%s exists, and its secret cannot be shown again; choose another name, "+
				"or first run: federator ingress acme-key delete %[1]s/%[2]s", name.Namespace, name.Name)
		case len(keys) >= maxKeys:
			return nil, apierror.Unmet("LIMIT", "the region has %d keys, which is the limit; delete one", maxKeys)
		}
		const renewed = false
		return append(keys, created), apierror.Refused(k.service.Provenance.Record(ctx, by, created.credential(), renewed))
	})
	if err != nil {
		return nil, err
	}
	answer := created.describe()
	answer.Secret = base64.StdEncoding.EncodeToString(created.Secret)
	return answer, nil
}

// List implements [acmepb.KeysServer].
func (k keysServer) List(context.Context, *acmepb.ListKeysRequest) (*acmepb.ListKeysResponse, error) {
	keys, _, err := k.service.keys()
	if err != nil {
		return nil, apierror.Unmet("LOCKED", "this replica cannot unseal the keys: %v; see federator check", err)
	}
	answer := &acmepb.ListKeysResponse{}
	answer.Keys = lists.Map(slices.DeleteFunc(slices.Clone(keys), k.service.isRevoked), key.describe)
	return answer, nil
}

// Delete implements [acmepb.KeysServer].
func (k keysServer) Delete(ctx context.Context, r *acmepb.KeyRequest) (deleted *acmepb.Key, err error) {
	name, err := k.nameOf(r)
	if err != nil {
		return nil, err
	}
	by := k.service.Caller(ctx)
	err = k.service.changeKeys(ctx, by, &state.Audit{Action: "acme-key-delete", Target: name.String()}, func(keys []key) ([]key, error) {
		i := indexOf(keys, name.String())
		switch {
		case deleted != nil: // an earlier attempt has revoked it
			return keys, nil
		case i < 0:
			known := lists.Map(keys, func(other key) string { return other.Name })
			return nil, apierror.Missing("key", name.String(), known)
		}
		deleted = keys[i].describe()
		err := k.service.Provenance.RevokeACMEKey(ctx, by, keys[i].credential())
		return slices.Delete(keys, i, i+1), apierror.Refused(err)
	})
	if err != nil {
		return nil, err
	}
	removeAll := func([]zonerecords.Challenge) []zonerecords.Challenge { return nil }
	return deleted, apierror.Refused(k.service.changeChallenges(ctx, by, name, removeAll))
}
