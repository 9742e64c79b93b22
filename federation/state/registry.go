package state

import (
	"reflect"
	"sync"

	"github.com/federator/federator/catalog/raftprotocol"
)

// The types of the commands, as they are written in the log.
const (
	TypeFound            Type = "found"
	TypeSetEpoch         Type = "set-epoch"
	TypeRaiseProtocol    Type = "raise-protocol"
	TypeAudit            Type = "audit"
	TypeAdmitReplica     Type = "admit-replica"
	TypeUpdateReplica    Type = "update-replica"
	TypeRemoveReplica    Type = "remove-replica"
	TypeAddCluster       Type = "add-cluster"
	TypeRemoveCluster    Type = "remove-cluster"
	TypeAnnouncePrefixes Type = "announce-prefixes"
	TypeSetClusterStatus Type = "set-cluster-status"
	TypePutSets          Type = "put-sets"
	TypeGrantLease       Type = "grant-lease"
	TypeFoldHealth       Type = "fold-health"
	TypePutObject        Type = "put-object"
	TypeMergeObjects     Type = "merge-objects"
	TypeCreateToken      Type = "create-token"
	TypeRedeemToken      Type = "redeem-token"
	TypeRevokeToken      Type = "revoke-token"
	TypePutSecrets       Type = "put-secrets"
	TypePutTrust         Type = "put-trust"
	TypeRegisterRegion   Type = "register-region"
	TypeClaimCluster     Type = "claim-cluster"
	TypeSetIntermediate  Type = "set-intermediate"
	TypeRemoveRegion     Type = "remove-region"
	TypeNextEpoch        Type = "next-epoch"

	// Since protocol 2.
	TypeStartDrill   Type = "start-drill"
	TypeAdvanceDrill Type = "advance-drill"
	TypeCastBallot   Type = "cast-ballot"
	TypeMarkBallot   Type = "mark-ballot"
	TypePutSamples   Type = "put-samples"

	// Since protocol 7.
	TypeReplaceKey    Type = "replace-key"
	TypeMoveAuthority Type = "move-authority"

	// Since protocol 8.
	TypeDropObjects Type = "drop-objects"

	// Since protocol 9.
	TypePutRollout Type = "put-rollout"

	// Since protocol 10.
	TypeEnableSlots Type = "enable-slots"

	// Since protocol 16.
	typeBatch Type = "batch"

	// Since protocol 18.
	typeNoteRollback Type = "note-rollback"

	// Since protocol 20.
	typeHandOver Type = "hand-over"
)

// newCommand returns an empty command of the type, or nil if it is unknown.
func newCommand(t Type) Command {
	known, ok := commandTypes()[t]
	if !ok {
		return nil
	}
	return reflect.New(known).Interface().(Command)
}

// commandTypes returns the struct of each type of command.
var commandTypes = sync.OnceValue(func() map[Type]reflect.Type {
	types := map[Type]reflect.Type{}
	for _, cmd := range allCommands() {
		types[cmd.kind()] = reflect.TypeOf(cmd).Elem()
	}
	return types
})

// allCommands returns an empty command of every type.
func allCommands() []Command {
	return []Command{
		&PutSets{}, &FoldHealth{}, &MergeObjects{}, &GrantLease{}, &UpdateReplica{},
		&Found{}, &SetEpoch{}, &RaiseProtocol{}, &Audit{},
		&AdmitReplica{}, &RemoveReplica{},
		&AddCluster{}, &RemoveCluster{}, &AnnouncePrefixes{}, &SetClusterStatus{},
		&PutObject{}, &CreateToken{}, &RedeemToken{}, &RevokeToken{},
		&PutSecrets{}, &PutTrust{},
		&RegisterRegion{}, &ClaimCluster{}, &SetIntermediate{}, &RemoveRegion{}, &NextEpoch{},
		&StartDrill{}, &AdvanceDrill{}, &CastBallot{}, &MarkBallot{}, &PutSamples{},
		&ReplaceKey{}, &MoveAuthority{}, &DropObjects{}, &PutRollout{}, &EnableSlots{}, &SetHostAddresses{},
		&batch{}, &NoteRollback{}, &HandOver{},
	}
}

// versionOf returns the protocol that a command requires. Most require protocol 1. A newer
// command, or an old one with a newer field, either has a requiredProtocol method or is listed here.
func versionOf(cmd Command) int {
	if f, ok := cmd.(interface{ requiredProtocol() int }); ok {
		return f.requiredProtocol()
	}
	switch cmd.kind() {
	case TypeStartDrill, TypeAdvanceDrill, TypeCastBallot, TypeMarkBallot, TypePutSamples:
		return raftprotocol.Drills
	case TypeReplaceKey:
		return raftprotocol.Rotation
	}
	return MinProtocol
}
