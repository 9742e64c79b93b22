package operator

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"hash"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/replication"
)

const (
	// backupPart is the maximum size of one message of a backup, in bytes.
	backupPart = 64 << 10
	// backupAuditTimeout is how long a backup waits for its audit entry to be committed.
	backupAuditTimeout = 3 * time.Second
)

// Backup streams an archive of the region's state from any replica. It first commits an audit entry
// through the leader, so that the archive contains every write that was acknowledged before the call.
// If the region has no quorum, the archive contains what this replica has.
func (s *Server) Backup(req *pb.BackupRequest, stream grpc.ServerStreamingServer[pb.BackupResponse]) error {
	ctx := stream.Context()
	if len(req.GetRecipients()) > 0 { // without one, only the recovery key opens the secrets
		if err := s.Store.RequireRootAccess(ctx); err != nil {
			return err
		}
	}
	head, err := s.backupHead(req.GetRecipients())
	if err != nil {
		return err
	}
	auditCtx, cancel := context.WithTimeout(ctx, backupAuditTimeout)
	defer cancel()
	if _, err := s.Store.Note(auditCtx, "backup", "region "+s.Self.Region, "taken on "+s.Self.Name); err != nil {
		s.Log.Warn("taking a backup without confirmation from the region's leader; it may lack the latest changes", "error", err)
	} else if s.Store.Proposer.CatchUp(ctx) != nil {
		return apierror.Unmet("BEHIND", "no backup was taken, because replica %s is behind its region; take it on another replica", s.Self.Name)
	}
	parts := &partWriter{stream: stream, digest: sha256.New(), region: s.regionRecord()}
	buffered := bufio.NewWriterSize(parts, backupPart)
	_, _ = buffered.Write(head) // Flush returns the error
	if err := cmp.Or(s.BackupState(ctx, buffered, head), buffered.Flush()); err != nil {
		return apierror.Refused(err)
	}
	return stream.Send(&pb.BackupResponse{Sha256: parts.digest.Sum(nil)})
}

const maxBackupRecipients = 16

// backupHead validates the recipients, which are age public keys, and returns the header of a backup file for them.
func (s *Server) backupHead(recipients []string) ([]byte, error) {
	if len(recipients) > maxBackupRecipients {
		return nil, status.Errorf(codes.InvalidArgument, "expected at most %d recipients, found %d", maxBackupRecipients, len(recipients))
	}
	for _, r := range recipients {
		if err := identity.ValidateRecipient(r); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "recipient: %v; expected an age public key (age1...), such as the one that federator init prints", err)
		}
	}
	head, err := s.BackupHead(recipients)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return head, nil
}

// regionRecord returns the local region's entry in the registry. Until the registry has arrived, it returns what is known locally.
func (s *Server) regionRecord() *pb.Region {
	if record := s.registry()[s.Self.Region]; record != nil {
		return replication.RegionToPB(record)
	}
	about := s.Store.About()
	return replication.RegionToPB(&catalog.Region{Name: about.Region, Epoch: about.Epoch, Founder: about.Founder, Authority: about.Authority, Since: about.Founded})
}

// partWriter cuts an archive into messages.
type partWriter struct {
	stream grpc.ServerStreamingServer[pb.BackupResponse]
	digest hash.Hash
	region *pb.Region // nil once it has been sent
}

// Write implements io.Writer.
func (w *partWriter) Write(b []byte) (int, error) {
	w.digest.Write(b)
	for part := range slices.Chunk(b, backupPart) {
		if err := w.stream.Send(&pb.BackupResponse{Data: slices.Clone(part), Region: w.region}); err != nil { // it retains the data
			return 0, err
		}
		w.region = nil
	}
	return len(b), nil
}
