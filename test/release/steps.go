package main

import (
	"slices"
	"strings"
	"time"
)

// step is a part of the release check.
type step struct {
	name string
	// subjects are the folders and files whose change repeats the step. Its own suites need not be listed.
	subjects string
	// runs are what the step runs, one after another.
	runs []run
}

// run is one call of make. It has either a target or suites.
type run struct {
	// target is a target of the Makefile with its variables, separated by spaces.
	target string
	// suites are those of "make e2e FULL=1", separated by spaces. They run at the same time.
	suites string
	// only and except select top-level tests of the suites, like -run and -skip of go test.
	only, except string
}

// stepLimit ends a step that hangs.
const stepLimit = 90 * time.Minute

// subjectsOfAll repeat every step. The version is among them, so that no result of an earlier release stands.
const subjectsOfAll = "go.mod Makefile internal/version test/support"

// The subjects that several steps share.
const (
	ofReplicas   = "catalog federation identity peering replica cmd internal test/internal "
	ofFailover   = "dns failover locality machine signals source telemetry test/internal "
	ofProxies    = "bootstrap dataplane xds catalog/policy kinds test/internal "
	ofKubernetes = "kube install deploy replica/inpod replica/kubecluster replica/kubesync replica/objectsync test/controlplane "
)

// The tests of test/clusters that start clusters of their own. All others share one federation.
const (
	losses        = "^Test(DeadNode|DarkRegion|Postgres|NodeDaemon|EitherOfTwoRegions|RegionOutlives|UpgradeFrom)"
	plainClient   = "^TestPlainClientLosesNoCallWhile" // beside other clusters, an import lags too long for it
	withProxies   = "^Test(Sidecar|Programs|InstallEnablesSidecars|AnApplicationForIstio|IngressCluster)"
	installations = "^Test(Expose|Helm|Networks|Providers|IPv4Federation)"
	adoption      = "^TestAdoption"
	ownClusters   = losses + "|" + plainClient + "|" + withProxies + "|" + installations + "|" + adoption
)

// withPrograms matches the tests outside the folder test that have the tag e2e.
const withPrograms = "Tutorial|InBrowser|OpenSSLAndJava|RealAPIServer"

// timeLimits is exact only while replicas answer each other within 200 ms, which the load of other tests prevents.
const timeLimits = "^TestLimitsAndKeysSurvive"

// steps returns the steps in the order in which they run. Suites that mostly wait share a run. Those that fill two cores
// with Envoys or replicas, whose calls time out if they get less, have one each.
func steps() []step {
	return []step{
		{"packages", ".", []run{
			{target: "test FULL=1"},
			{suites: "./failover/drill ./identity/upstreamca ./kube/imports ./replica ./docs", only: withPrograms},
		}},
		{"search", "catalog convert dns internal kinds locality replica source xds", []run{
			{target: "test RACE=1"},
			{target: "properties"},
			{target: "fuzz FUZZTIME=20000x"},
		}},
		{"replicas", ofReplicas, []run{
			{suites: "e2e identities upgrade"},
			{suites: "regions"},
		}},
		{"machines", ofFailover, []run{
			{suites: "machines resolvers servers changes"},
		}},
		{"lab", ofReplicas + ofFailover, []run{
			{target: "lab"},
			{suites: "lab lab/rotation lab/verdicts", except: "^Test(FederatorKeepsItsPromises|Soak)"},
		}},
		{"xds", ofProxies + ofFailover, []run{
			{suites: "xds"},
			{suites: "traffic"},
		}},
		{"ingress", ofProxies + "ingress", []run{
			{suites: "ingress globalfailover", except: timeLimits},
			{suites: "ingress", only: timeLimits},
		}},
		{"mesh", ofProxies + "mesh identity machine", []run{
			{suites: "mesh encryption"},
			{suites: "sidecars"},
			{suites: "networks"},
		}},
		{"signals", "signals telemetry xds replica deploy/monitoring test/internal", []run{
			{suites: "incidents"},
			{suites: "monitoring percentiles ui"},
		}},
		{"kube", ofKubernetes, []run{
			{suites: "kube"},
			{target: "e2e SUITE=kube RUN=WhatTheAPIServerSays|TwoEmptyClusters FEDERATOR_KUBERNETES=oldest"},
			{target: "e2e SUITE=clusters FEDERATOR_KUBERNETES=oldest"},
		}},
		{"clusters", ofKubernetes + ofFailover, []run{
			{suites: "clusters", except: ownClusters},
			{suites: "clusters", only: plainClient},
			{suites: "clusters", only: losses},
		}},
		{"adoption", ofKubernetes + "failover", []run{
			{suites: "clusters", only: adoption},
		}},
		{"installations", ofKubernetes + "mesh ingress convert test/conformance", []run{
			{suites: "clusters", only: withProxies + "|" + installations},
		}},
		{"distribution", "tools deploy cmd/federator-pkcs11", []run{
			{suites: "packages"},
			{target: "test-modules"},
		}},
		{"harnesses", "test/internal test/lab", []run{
			{suites: "internal/world controlplane kind stored performance", except: "^TestGenerateFixture"},
			{suites: "internal/network"},
			{suites: "lab/checker"},
			{target: "bench BENCHTIME=1x"},
		}},
	}
}

// commandLine returns what the run executes. Without -v, go test does not say what it skipped.
func (r run) commandLine() []string {
	if r.target != "" {
		return slices.Concat([]string{"make"}, strings.Fields(r.target), []string{"TESTFLAGS=-v"})
	}
	flags := "TESTFLAGS=-v"
	if r.except != "" {
		flags += " -skip '" + r.except + "'"
	}
	return []string{"make", "e2e", "FULL=1", "SUITE=" + r.suites, "RUN=" + r.only, flags}
}

// folders returns the folders of the run's suites.
func (r run) folders() []string {
	var folders []string
	for suite := range strings.FieldsSeq(r.suites) {
		folder, isPath := strings.CutPrefix(suite, "./")
		if !isPath {
			folder = "test/" + suite
		}
		folders = append(folders, folder)
	}
	return folders
}

// paths returns the folders and files whose change repeats the step.
func (s step) paths() []string {
	paths := strings.Fields(s.subjects + " " + subjectsOfAll)
	for _, r := range s.runs {
		paths = append(paths, r.folders()...)
	}
	return paths
}
