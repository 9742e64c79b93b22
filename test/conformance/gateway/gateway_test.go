// Package gateway runs the Gateway tests of the Gateway API's conformance suite on the cluster of KUBECONFIG, which must
// have federator with ingress, and load balancers. The suite takes the features from the status of the GatewayClass.
// Its own flags apply, such as -run-test, -conformance-profiles and -report-output.
package gateway

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/gateway-api/conformance"
	"sigs.k8s.io/gateway-api/conformance/tests"
	"sigs.k8s.io/gateway-api/conformance/utils/flags"
	"sigs.k8s.io/gateway-api/conformance/utils/suite"
)

var only = flag.String("only", "", "the names of the tests to run, separated by commas")

func TestGatewayConformance(t *testing.T) {
	if os.Getenv("KUBECONFIG") == "" {
		t.Skip("run make e2e SUITE=clusters FULL=1 RUN=TestIngressCluster/GatewayConformance")
	}
	options := conformance.DefaultOptions(t)
	if options.GatewayClassName == flags.DefaultGatewayClassName {
		options.GatewayClassName = "federator"
	}
	// The suite's parallel tests disturb each other. For example, ListenerSetReferenceGrant creates the very grant whose
	// absence GatewaySecretMissingReferenceGrant tests.
	options.DisableParallelTests = true
	profiles := []suite.ConformanceProfile{
		suite.GatewayHTTPConformanceProfile, suite.GatewayGRPCConformanceProfile,
		suite.GatewayTLSConformanceProfile, suite.GatewayTCPConformanceProfile,
	}
	if len(options.ConformanceProfiles) == 0 {
		for _, p := range profiles {
			options.ConformanceProfiles = append(options.ConformanceProfiles, p.Name)
		}
	} else {
		profiles = slices.DeleteFunc(profiles, func(p suite.ConformanceProfile) bool { return !slices.Contains(options.ConformanceProfiles, p.Name) })
		options.SkipTests = append(options.SkipTests, outside(profiles)...)
	}
	if *only != "" {
		wanted := strings.Split(*only, ",")
		options.SkipTests = append(options.SkipTests, otherThan(t, wanted)...)
		options.Hook = func(result *testing.T, test suite.ConformanceTest, _ *suite.ConformanceTestSuite) {
			if result.Skipped() && slices.Contains(wanted, test.ShortName) {
				t.Errorf("%s was skipped, because the GatewayClass lacks one of the features %v", test.ShortName, test.Features)
			}
		}
	}
	conformance.RunConformanceWithOptions(t, options)
}

// outside returns the tests that none of the profiles counts. The suite would run them all the same.
func outside(profiles []suite.ConformanceProfile) (names []string) {
	for _, test := range tests.ConformanceTests {
		counts := func(p suite.ConformanceProfile) bool {
			return p.CoreFeatures.Union(p.ExtendedFeatures).HasAll(test.Features...)
		}
		if !slices.ContainsFunc(profiles, counts) {
			names = append(names, test.ShortName)
		}
	}
	return names
}

// otherThan returns all other tests.
func otherThan(t *testing.T, wanted []string) (names []string) {
	for _, test := range tests.ConformanceTests {
		names = append(names, test.ShortName)
	}
	for _, name := range wanted {
		if !slices.Contains(names, name) {
			t.Fatalf("the suite has no test %s", name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(wanted, name) })
}
