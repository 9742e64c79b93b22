package xdsclients

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/federator/federator/internal/api/pb"
)

// Two clients of one version make one problem.
func TestCheckEnvoyVersions(t *testing.T) {
	for userAgent, want := range map[string]string{
		"envoy 1.9.0":    "envoy-too-old",
		"envoy 1.39.3":   "envoy-too-old",
		"envoy":          "envoy-too-old",
		"envoy 1.40.7":   "",
		"envoy 1.41.0":   "envoy-untested",
		"envoy 2.0.0":    "envoy-untested",
		"gRPC Go 1.86.0": "",
	} {
		client := &pb.XDSClient{UserAgent: userAgent}
		got := ""
		for _, p := range checkEnvoyVersions("a", []*pb.XDSClient{client, client}) {
			got += fmt.Sprint(p.Code)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", userAgent, got, want)
		}
	}
}

func TestTestedEnvoyIsThatOfTheMakefile(t *testing.T) {
	makefile, err := os.ReadFile("../../Makefile")
	if err != nil || !strings.Contains(string(makefile), fmt.Sprintf("ENVOY_VERSION = 1.%d.", testedEnvoyMinor)) {
		t.Errorf("the Makefile does not install Envoy 1.%d (error %v)", testedEnvoyMinor, err)
	}
}
