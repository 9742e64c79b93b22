package main

import (
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/test/support/suite"
)

// step is a part of the release check that ends within its limit. It has either a command or suites.
type step struct {
	name string
	// command is a program and its arguments, separated by spaces.
	command string
	// suites are those of "make e2e FULL=1", separated by spaces.
	suites string
	// run and skip select top-level tests of the suites, like the flags of go test.
	run, skip string
	// serial runs the suites one after another, because each needs most of the machine. Otherwise all run at once.
	serial bool
	// race runs what CI runs of the suites, under the race detector.
	race bool
	// waits says that the step spends most of its time waiting for timers, so that it can run beside another step.
	waits bool
	// computes says that the step has no deadlines in real time. It gets the CPU that the other steps leave, and may take longLimit.
	computes bool
	// measures says that the step measures speed. It runs when all others have ended, and may take longLimit.
	measures bool
	// needs are keys of debianPackages.
	needs []string
}

// previousRelease is the commit of the latest release in CHANGELOG.md.
const previousRelease = "878fb5a2"

const (
	// stepLimit ends a step that takes too long. Split such a step.
	stepLimit = 30 * time.Minute
	longLimit = 90 * time.Minute
)

func (s step) limit() time.Duration {
	if s.measures || s.computes {
		return longLimit
	}
	return stepLimit
}

// phases divides steps into those that share the machine, and those that follow them alone.
func phases(steps []step) [][]step {
	var shared, alone []step
	for _, s := range steps {
		if s.measures {
			alone = append(alone, s)
		} else {
			shared = append(shared, s)
		}
	}
	return [][]step{shared, alone}
}

// queues divides steps into those that wait, those that compute, and the others. The queues run at the same time, each in its order.
func queues(steps []step) [][]step {
	var waiting, computing, working []step
	for _, s := range steps {
		switch {
		case s.waits:
			waiting = append(waiting, s)
		case s.computes:
			computing = append(computing, s)
		default:
			working = append(working, s)
		}
	}
	return [][]step{working, waiting, computing}
}

// commandLine returns what the step runs. Without -v, go test does not say what it skipped.
func (s step) commandLine() []string {
	if s.command != "" {
		line := strings.Fields(s.command)
		if line[0] == "make" {
			line = append(line, "TESTFLAGS=-v")
		}
		return line
	}
	flags := "TESTFLAGS=-v -p 4"
	if s.serial || s.race {
		flags = "TESTFLAGS=-v -p 1"
	}
	if s.computes {
		flags += " -timeout " + longLimit.String()
	}
	if s.skip != "" {
		flags += " -skip '" + s.skip + "'"
	}
	form := "FULL=1"
	if s.race {
		form = "RACE=1"
	}
	return []string{"make", "tools", "e2e", form, "SUITE=" + s.suites, "RUN=" + s.run, flags}
}

// selects reports whether the step is meant to run the tests of a suite.
func (s step) selects(name suite.Name) bool {
	if s.suites != "" {
		return name == suite.Full && !s.race
	}
	_, list, _ := strings.Cut(s.command, "SUITES=")
	list, _, _ = strings.Cut(list, " ")
	return slices.Contains(names(list), string(name))
}

// debianPackages has the package of each program that a step needs. An absolute path may be a pattern.
var debianPackages = map[string]string{
	"/usr/lib/cni/ptp":                 "containernetworking-plugins",
	"/usr/lib/postgresql/*/bin/initdb": "postgresql",
	"chromium":                         "chromium",
	"containerd":                       "containerd",
	"curl":                             "curl",
	"debootstrap":                      "debootstrap",
	"dnsperf":                          "dnsperf",
	"gcc":                              "build-essential",
	"pebble":                           "pebble",
	"lego":                             "lego",
	"nsupdate":                         "bind9-dnsutils",
	"/usr/lib/python3/dist-packages/certbot_dns_rfc2136": "python3-certbot-dns-rfc2136",
	"gdnsd":           "gdnsd",
	"haproxy":         "haproxy",
	"ip":              "iproute2",
	"iptables":        "iptables",
	"javac":           "default-jdk-headless",
	"mvn":             "maven",
	"nft":             "nftables",
	"nginx":           "nginx",
	"npm":             "npm",
	"nsd":             "nsd",
	"openssl":         "openssl",
	"pgrep":           "procps",
	"pip3":            "python3-pip",
	"prometheus":      "prometheus",
	"rpm":             "rpm",
	"runc":            "runc",
	"softhsm2-util":   "softhsm2",
	"systemd-analyze": "systemd",
	"unbound":         "unbound",
	"dnsmasq":         "dnsmasq-base",
	"musl-gcc":        "musl-tools",
	"valgrind":        "valgrind",
}

// steps returns the steps in the order in which each queue runs them.
func steps() []step {
	var (
		tools     = []string{"pip3", "npm"}
		network   = slices.Concat(tools, []string{"ip", "nft", "iptables", "curl"})
		nodes     = slices.Concat(network, []string{"containerd", "runc", "/usr/lib/cni/ptp", "pgrep"})
		packages  = slices.Concat(network, []string{"chromium", "openssl", "prometheus", "systemd-analyze", "javac"})
		ingress   = slices.Concat(network, []string{"nginx", "haproxy"})
		withGdnsd = slices.Concat(nodes, []string{"gdnsd"})
		measuring = slices.Concat(nodes, []string{"nsd", "dnsperf", "nginx", "valgrind"})
		acme      = []string{"pebble", "lego", "nsupdate", "/usr/lib/python3/dist-packages/certbot_dns_rfc2136"}
		resolvers = []string{"unbound", "dnsmasq", "nginx", "haproxy", "gcc", "musl-gcc", "javac", "systemd-analyze"}
		servers   = slices.Concat(network, []string{"openssl", "nginx", "haproxy", "gdnsd", "prometheus", "javac", "mvn", "/usr/lib/postgresql/*/bin/initdb"})
	)
	const (
		withSidecars = "^Test(Sidecar|Programs|InstallEnablesSidecars)"
		conformance  = "^Test(IngressCluster|IPv4Federation)"
		ownClusters  = "^Test(Expose|Helm|Networks|AnApplicationForIstio)"
		providers    = "^TestProviders"
		plainClient  = "^TestPlainClient"
		losses       = "^Test(DeadNode|DarkRegion|EitherOfTwoRegions)" // beside their clusters, an import lags too long for the plain client
		adoption     = "^TestAdoption"
		replacement  = "^TestRegionOutlives"
		upgrade      = "^TestUpgradeFrom"
		timeLimits   = "^TestLimitsAndKeysSurvive" // replicas must answer within 200 ms, which the other tests' load prevents
		raceTest     = "env CGO_ENABLED=1 FEDERATOR_SUITES=simulations go test -race -v -timeout 90m "
		simulations  = "./federation/gossip/verdict ./federation/ca/rotation ./failover/rollout"
		fullPackages = "./cmd/federator ./identity/upstreamca"
		properties   = "./failover/drill ./failover/calljudge ./failover/rollout/errorfailover ./convert/istio"
	)
	inOtherSteps := strings.Join([]string{
		withSidecars, conformance, ownClusters, providers, adoption, replacement, upgrade, plainClient, losses,
	}, "|")
	regressions := func(subject, only string) step {
		command := "make bench-report AGAINST=" + previousRelease + " ONLY=" + only
		return step{name: "regressions-" + subject, command: command, measures: true, needs: measuring}
	}
	return []step{
		{name: "full-packages", suites: fullPackages, needs: packages},
		{name: "properties", suites: properties, computes: true},
		{name: "predictions", suites: "./failover/whatif ./failover/drillrun", computes: true},
		{name: "properties-new-seed", command: "make properties", computes: true},
		{name: "emergencies", suites: "./replica", computes: true, run: "^Test(Emergencies|Deletions)"},
		{name: "agents", suites: "e2e leases", waits: true, needs: network},
		{name: "identities", suites: "identities", needs: slices.Concat(network, []string{"openssl", "softhsm2-util"})},
		{name: "machines", suites: "machines", waits: true, needs: slices.Concat(ingress, []string{"javac"})},
		{name: "ingress", suites: "ingress changes", skip: timeLimits, needs: slices.Concat(ingress, []string{"chromium"})},
		{name: "ingress-faults", suites: "ingress", run: timeLimits, waits: true, needs: tools},
		{name: "resolvers", suites: "resolvers", waits: true, needs: slices.Concat(network, resolvers)},
		{name: "servers", suites: "servers", needs: servers},
		{name: "xds", suites: "xds", needs: slices.Concat(network, []string{"mvn", "javac"})},
		{name: "traffic", suites: "traffic", needs: network},
		{name: "global-failover", suites: "globalfailover", waits: true, needs: slices.Concat(network, acme)},
		{name: "signals", suites: "monitoring percentiles", serial: true, needs: slices.Concat(tools, []string{"prometheus"})},
		{name: "ui", suites: "ui", needs: slices.Concat(tools, []string{"chromium"})},
		{name: "packages", suites: "packages", needs: slices.Concat(tools, []string{"debootstrap", "rpm", "ip"})},
		{name: "image", command: "env FEDERATOR_SUITES=full go test -C tools -count=1 -timeout 30m -v ./image", needs: nodes},

		{name: "lab-schedule", suites: "lab", waits: true, skip: "^Test(FederatorKeepsItsPromises|Soak|WrongClocks)", needs: tools},
		{name: "lab-clocks", suites: "lab", waits: true, run: "^TestWrongClocks", needs: tools},
		{name: "lab-controls", suites: "lab/checker internal/network", serial: true, needs: tools},
		{name: "lab-rotation", suites: "lab/rotation lab/verdicts", needs: slices.Concat(tools, []string{"openssl"})},
		{name: "lab-upgrades", suites: "upgrade", needs: tools},
		{name: "lab-rollouts", suites: "rollouts", waits: true, needs: tools},
		{name: "lab-regions", suites: "regions", needs: network}, // ten replicas and their WAN use about a core
		{name: "lab-networks", suites: "networks", needs: network},

		// Three clusters leave too little CPU for machines and global-failover, which have ended by now.
		{name: "clusters-federation", suites: "clusters", skip: inOtherSteps, needs: nodes},
		{name: "clusters-plain-client", suites: "clusters", run: plainClient, needs: nodes},
		{name: "clusters-losses", suites: "clusters", run: losses, needs: nodes},
		{name: "clusters-replacement", suites: "clusters", run: replacement, needs: nodes},
		{name: "clusters-upgrade", suites: "clusters", run: upgrade, needs: nodes},
		{name: "clusters-sidecars", suites: "clusters", run: withSidecars, needs: nodes},
		{name: "clusters-conformance", suites: "clusters", run: conformance, needs: nodes},
		{name: "clusters-installations", suites: "clusters", run: ownClusters, needs: nodes},
		{name: "clusters-providers-install", suites: "clusters", run: providers + ".*WithInstall", needs: nodes},
		{name: "clusters-providers-helm", suites: "clusters", run: providers + ".*WithHelm", needs: nodes},
		{name: "clusters-oldest", command: "make tools e2e SUITE=clusters FEDERATOR_KUBERNETES=oldest", needs: nodes},
		{name: "kube-oldest", command: "make e2e SUITE=kube RUN=WhatTheAPIServerSays|TwoEmptyClusters FEDERATOR_KUBERNETES=oldest", needs: nodes},
		{name: "kube", suites: "kube", needs: nodes},
		{name: "kube-packages", suites: "./replica ./kube/imports", run: "RealAPIServer", needs: nodes},
		{name: "controlplane", suites: "controlplane", needs: nodes},
		{name: "kind", command: "go run ./test/kind"}, // the caller installs Docker and kind

		// Each of these fills two cores with Envoys, whose calls time out if they get less. By now the steps that wait have ended.
		{name: "mesh", suites: "mesh encryption", needs: network},
		{name: "sidecars", suites: "sidecars", needs: network},
		{name: "incidents", suites: "incidents", needs: slices.Concat(network, []string{"prometheus"})},
		// CI runs the package tests under the race detector, which leaves some out and shortens others. As there, the many
		// replicas in the process of ./replica need a whole CPU to keep their leaders.
		{name: "test", command: "make tools test SUITES=long,simulations", needs: packages},
		{name: "race-federation", command: "env CGO_ENABLED=1 FEDERATOR_SUITES=long go test -race -v -timeout 30m ./replica", needs: []string{"gcc"}},

		{name: "race-simulations", command: raceTest + simulations, computes: true, needs: []string{"gcc"}},
		{name: "race-integration", suites: "xds traffic e2e ingress sidecars", race: true, needs: slices.Concat(ingress, []string{"gcc"})},
		{name: "fuzz", command: "make fuzz FUZZTIME=20000x"},
		{name: "bench", command: "make tools bench BENCHTIME=1x", needs: slices.Concat(network, []string{"chromium"})},
		{name: "bench-report", command: "make bench-report SMALL=1", needs: measuring},
		{name: "lab", command: "make lab", measures: true},
		{name: "soak", command: "make soak", measures: true}, // it limits the time until each fault is noticed, and forgotten
		{name: "verdicts", command: "make verdicts", measures: true},
		{name: "consul", command: "make bench-consul", measures: true},
		{name: "overload", suites: "overload", measures: true, needs: network},
		// Two federations at once leave too little CPU for a recovery within two seconds.
		{name: "clusters-adoption", suites: "clusters", run: adoption + "InOne", measures: true, needs: withGdnsd},
		{name: "clusters-adoption-networks", suites: "clusters", run: adoption + "Across", measures: true, needs: withGdnsd},
		// These are the measurements by which users size their machines. The step bench-report shows that the others still run.
		regressions("proxies", "SidecarRequests|SidecarMemory|GatewayMemory|IngressThroughput"),
		regressions("replicas", "Idle|Memory|Imports|DNSServers|GoldenSignalsInAReplica"),
	}
}
