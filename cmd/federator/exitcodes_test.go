package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/test/support/must"
)

// unsureAgent answers every command, and never says that its job was done.
type unsureAgent struct {
	*fakeAgent
	whatifpb.UnimplementedWhatIfServer
}

func (unsureAgent) Analyze(context.Context, *whatifpb.AnalyzeRequest) (*whatifpb.Analysis, error) {
	return &whatifpb.Analysis{Factor: 1, Losses: []*whatifpb.Loss{{Region: "us-west", Verdict: whatif.Unknown}}}, nil
}

func (unsureAgent) PlanDrill(context.Context, *pb.PlanDrillRequest) (*pb.PlanDrillResponse, error) {
	plan, err := json.Marshal(drill.Plan{Verdict: drill.PlanUnknown})
	return &pb.PlanDrillResponse{Plan: plan}, err
}

func (unsureAgent) DeleteMTLS(context.Context, *pb.DeleteMTLSRequest) (*pb.DeleteMTLSResponse, error) {
	return &pb.DeleteMTLSResponse{RequiredBy: []string{"west-1"}}, nil
}

func (unsureAgent) Backup(_ *pb.BackupRequest, out grpc.ServerStreamingServer[pb.BackupResponse]) error {
	const backup = `{"region": "us-west", "whyNoKeys": "no voter answers"}` + "\nthe state"
	digest := sha256.Sum256([]byte(backup))
	_ = out.Send(&pb.BackupResponse{Data: []byte(backup[:10])})
	return out.Send(&pb.BackupResponse{Data: []byte(backup[10:]), Sha256: digest[:]})
}

func serveUnsure(t *testing.T, fake *fakeAgent) string {
	server := grpc.NewServer()
	pb.RegisterOperatorServer(server, unsureAgent{fakeAgent: fake})
	whatifpb.RegisterWhatIfServer(server, unsureAgent{})
	evacuationpb.RegisterEvacuationsServer(server, fakeEvacuations{})
	return serveOnSocket(t, server)
}

func TestExitCodeZeroMeansThatTheJobWasDone(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]int{
		"what-if":                               exitProblems,
		"drill plan --evacuate us-west":         exitProblems,
		"drill start --evacuate us-west --wait": exitProblems,
		"drill schedule run tuesdays --wait":    exitProblems,
		"drill report -o json":                  exitProblems,
		"evacuate us-west --for 10m":            exitProblems, // shop/ledger stays
		"mtls delete shop/web":                  exitProblems,
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			args := append(strings.Fields(command), "--socket", serveUnsure(t, &fakeAgent{noQueries: true}))
			if out, errOut, code := runCLI(t, noStdin, args...); code != want {
				t.Errorf("exit code %d, want %d\n%s%s", code, want, out, errOut)
			}
		})
	}
}

func TestBackupWithoutKeysFails(t *testing.T) {
	dir := t.TempDir()
	for _, path := range []string{filepath.Join(dir, "nightly"), "-"} {
		_, errOut, code := runCLI(t, noStdin, "backup", path, "--socket", serveUnsure(t, &fakeAgent{}))
		if code != exitFailed || !strings.Contains(errOut, "no voter answers") {
			t.Errorf("backup %s: exit code %d, want %d and the reason\n%s", path, code, exitFailed, errOut)
		}
	}
	if files := must.Get(os.ReadDir(dir)); len(files) > 0 {
		t.Errorf("the command left %s, which cannot be restored", files[0].Name())
	}
}
