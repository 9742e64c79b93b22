package operator

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// The local user (uid 0, pid 7) makes two changes on replica a. Filtering by that actor hides the fixture's own entries. The newest
// entry is listed first.
func TestListAudit(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	_, err := f.evacuations().Start(f.localContext(), wholeRegion("us-west", time.Minute))
	must.OK(f.t, err)
	r, err := f.server.ListAudit(f.localContext(), &pb.ListAuditRequest{Actor: "uid:0"})
	must.OK(f.t, err)
	if len(r.GetEntries()) != 2 {
		t.Fatalf("expected two entries, found %v", r)
	}
	last, first := r.GetEntries()[0], r.GetEntries()[1]
	if last.GetAction() != "put-object" || last.GetSubject() != "scoped-evacuation/us-west" {
		t.Errorf("expected the evacuation, found %v", last)
	}
	if got := last.GetActor(); got != "uid:0@a" {
		t.Errorf("actor: got %q, want uid:0@a", got)
	}
	if got := last.GetOrigin(); got != "socket pid:7" {
		t.Errorf("origin: got %q, want socket pid:7", got)
	}
	if got := last.GetReplica(); got != "a" {
		t.Errorf("replica: got %q, want a", got)
	}
	if first.GetAction() != "apply-services" || first.GetSubject() != "cluster west-1" ||
		!strings.Contains(first.GetDetail(), "shop/checkout") {
		t.Errorf("expected the apply of shop/checkout to west-1, found %v", first)
	}

	// A limit keeps the newest entries, and may not exceed maxAudit.
	one, err := f.server.ListAudit(f.localContext(), &pb.ListAuditRequest{Limit: 1})
	must.OK(f.t, err)
	if len(one.GetEntries()) != 1 || one.GetEntries()[0].GetIndex() != last.GetIndex() {
		t.Errorf("expected the newest only, found %v", one)
	}
	_, err = f.server.ListAudit(f.localContext(), &pb.ListAuditRequest{Limit: maxAudit + 1})
	expectRefusal(t, err, codes.InvalidArgument, "INVALID")
}

// A request without a name removes the replica itself, here the region's only one. f.left counts the calls of Config.Left, which
// stops the replica.
func TestLeaveOfLastReplicaRequiresForce(t *testing.T) {
	f := newFixture(t)
	_, err := f.server.Leave(f.localContext(), &pb.LeaveRequest{})
	expectRefusal(t, err, codes.FailedPrecondition, "NEEDS_FORCE")
	_, err = f.server.Leave(f.localContext(), &pb.LeaveRequest{Name: "z"})
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
	_, err = f.server.Leave(f.localContext(), &pb.LeaveRequest{Force: true, Compromised: true})
	expectRefusal(t, err, codes.FailedPrecondition, "NO_AUTHORITY") // the fixture cannot revoke the key
	if f.left != 0 {
		t.Error("the replica left though it was refused")
	}
	r, err := f.server.Leave(f.localContext(), &pb.LeaveRequest{Force: true})
	must.OK(f.t, err)
	if f.left != 1 || len(r.GetWarnings()) != 1 || len(r.GetVoters()) != 0 {
		t.Errorf("expected to have left with a warning, found %d and %v", f.left, r)
	}
}

// Replica a, the only voter, removes the standby b. f.left counts the calls of Config.Left, which would stop a itself.
func TestLeaveOfStandby(t *testing.T) {
	f := newFixture(t)
	f.commit(&state.AdmitReplica{Replica: replicaOf("us-west", "b", "west-1")})
	r, err := f.server.Leave(f.localContext(), &pb.LeaveRequest{Name: "b"})
	must.OK(f.t, err)
	if f.left != 0 || !slices.Equal(r.GetVoters(), []string{"a"}) || len(f.server.Store.Replicas()) != 1 {
		t.Errorf("expected only replica a to remain, and to keep running, found %v, left %d, replicas %v", r, f.left,
			f.server.Store.Replicas())
	}
}

// In the fixture, us-west is the authority region, which cannot be removed, and the replica of eu-central still answers.
func TestRemoveRegionRequiresUnreachableOrForce(t *testing.T) {
	f := newFixture(t)
	for region, reason := range map[string]string{"us-west": "AUTHORITY", "eu-central": "STILL_ANSWERS"} {
		_, err := f.server.RemoveRegion(f.localContext(), &pb.RemoveRegionRequest{Region: region})
		expectRefusal(t, err, codes.FailedPrecondition, reason)
	}
	_, err := f.server.RemoveRegion(f.localContext(), &pb.RemoveRegionRequest{Region: "eu-central", Epoch: 9, Force: true}) // it is in epoch 1
	expectRefusal(t, err, codes.FailedPrecondition, "OTHER_EPOCH")
	_, err = f.server.RemoveRegion(f.localContext(), &pb.RemoveRegionRequest{Region: "mars"})
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
	r, err := f.server.RemoveRegion(f.localContext(), &pb.RemoveRegionRequest{Region: "eu-central", Force: true})
	must.OK(f.t, err)
	if !r.GetRegion().GetRemoved() || slices.Contains(f.server.Known.Regions(), "eu-central") {
		t.Errorf("expected it removed, found %v and %v", r, f.server.Known.Regions())
	}
}

func TestKeyringShowsFingerprintsOnly(t *testing.T) {
	f := newFixture(t)
	r, err := f.server.RotateKeyring(f.localContext(), &pb.RotateKeyringRequest{Without: []string{"eu-central"}})
	must.OK(f.t, err)
	keys := r.GetKeys()
	if len(keys) != 2 {
		t.Fatalf("expected the fixture's two keys, found %v", keys)
	}
	if !keys[0].GetPrimary() || keys[1].GetPrimary() {
		t.Errorf("expected only the first key to be primary, found %v", keys)
	}
	// The first key is the single byte 1. A fingerprint is the first four bytes of the key's hash.
	sum := sha256.Sum256([]byte{1})
	want := fmt.Sprintf("%x", sum[:4])
	if got := keys[0].GetFingerprint(); got != want {
		t.Errorf("fingerprint: got %v, want %v", got, want)
	}

	// A rotation cannot leave out an unknown region.
	_, err = f.server.RotateKeyring(f.localContext(), &pb.RotateKeyringRequest{Without: []string{"mars"}})
	expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
}

// backupHeadOfTest replaces the header that a real replica writes before the state.
const backupHeadOfTest = "head\n"

type backupStream struct {
	grpc.ServerStreamingServer[pb.BackupResponse]
	ctx  context.Context
	list []*pb.BackupResponse
}

func (p *backupStream) Context() context.Context { return p.ctx }
func (p *backupStream) Send(r *pb.BackupResponse) error {
	p.list = append(p.list, r)
	return nil
}

func TestBackupIsCompleteAndReadable(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	for i := range 300 { // enough data for the stream to have several parts
		f.commit(&state.Audit{Action: "fill", Target: "space", Detail: strings.Repeat(fmt.Sprint(i), 300)})
	}
	stream := &backupStream{ctx: f.localContext()}
	must.OK(f.t, f.server.Backup(nil, stream))
	var archive []byte
	for i, p := range stream.list {
		// Only the first part names the region, and only the last has the digest.
		isFirst, isLast := i == 0, i == len(stream.list)-1
		hasRegion, hasDigest := p.GetRegion() != nil, p.GetSha256() != nil
		if len(p.GetData()) > backupPart || hasRegion != isFirst || hasDigest != isLast {
			t.Errorf("part %d of %d: %d bytes, region %v, digest %x", i, len(stream.list), len(p.GetData()), p.GetRegion(), p.GetSha256())
		}
		archive = append(archive, p.GetData()...)
	}
	sum := sha256.Sum256(archive)
	if len(stream.list) < 2 || !bytes.Equal(sum[:], stream.list[len(stream.list)-1].GetSha256()) {
		t.Errorf("expected several parts and their digest, found %d", len(stream.list))
	}

	// The joined parts are a header followed by the state, whose audit trail already records this backup.
	archive, found := bytes.CutPrefix(archive, []byte(backupHeadOfTest))
	if !found {
		t.Errorf("expected the backup to begin with its head, found %.40q", archive)
	}
	manifest, read, err := state.ReadBackup(bytes.NewReader(archive))
	must.OK(f.t, err)
	audit := read.Audit(1) // the newest entry
	if manifest.Region != "us-west" || len(audit) != 1 || !strings.HasPrefix(audit[0].Detail, "backup: ") {
		t.Errorf("expected the backup to hold its own audit entry, found %v", audit)
	}
}

func TestVersionReportsProtocols(t *testing.T) {
	v, err := newFixture(t).server.Version(t.Context(), nil)
	must.OK(t, err)
	if got := v.GetProtocol(); got != state.Protocol {
		t.Errorf("protocol: got %v, want %v", got, state.Protocol)
	}
	if v.GetMaxProtocol() < 1 || v.GetGoVersion() == "" {
		t.Errorf("expected a maximum protocol and a Go version, found %v", v)
	}
}
