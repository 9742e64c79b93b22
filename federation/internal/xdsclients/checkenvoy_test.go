package xdsclients

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/federator/federator/peering/pb"
)

// Only an Envoy newer than 1.40 (testedEnvoyMinor) is reported, and two such clients make one problem.
func TestCheckEnvoyVersions(t *testing.T) {
	for userAgent, wantProblems := range map[string]int{
		"envoy 1.9.0":    0,
		"envoy 1.40.7":   0,
		"envoy 1.41.0":   1,
		"envoy 2.0.0":    1,
		"envoy":          0,
		"gRPC Go 1.86.0": 0,
	} {
		client := &pb.XDSClient{UserAgent: userAgent}
		if got := checkEnvoyVersions("a", []*pb.XDSClient{client, client}); len(got) != wantProblems {
			t.Errorf("%s: got %v, want %d problems", userAgent, got, wantProblems)
		}
	}
}

func TestTestedEnvoyIsThatOfTheMakefile(t *testing.T) {
	makefile, err := os.ReadFile("../../../Makefile")
	if err != nil || !strings.Contains(string(makefile), fmt.Sprintf("ENVOY_VERSION = 1.%d.", testedEnvoyMinor)) {
		t.Errorf("the Makefile does not install Envoy 1.%d (error %v)", testedEnvoyMinor, err)
	}
}
