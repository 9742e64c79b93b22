package imports

import (
	"slices"
	"strings"
	"testing"
)

// largeDependencies multiply the time that linking a test binary takes, which is most of "go test ./...".
// Each has the packages whose tests may link it. The suites behind the tag e2e are not counted.
var largeDependencies = []struct{ name, importPath, allowed string }{
	// Every typed client imports the scheme, and with it all API groups.
	{"the Kubernetes clientset", "k8s.io/client-go/kubernetes/scheme", `
		cmd/federator cmd/federator/internal/agent cmd/federator/internal/cluster cmd/federator/internal/service deploy docs
		ingress/kubefeed ingress/provisioner install install/keeping install/probe kube kube/attest kube/exports
		kube/imports kube/keptname kube/laptop kube/pod kube/podrecovery kube/podsigner kube/podzones mesh/cni mesh/localsource mesh/podpatch
		replica replica/admission replica/inpod replica/kubecluster replica/kubesync replica/objectsync
		signals/health cmd/federator/internal/objects node/daemon test/stored
	`},
	{"Envoy's API", "github.com/envoyproxy/go-control-plane/envoy/config/core/v3", `
		cmd/federator cmd/federator/internal/agent cmd/federator/internal/cluster cmd/federator/internal/demo
		cmd/federator/internal/identity cmd/federator/internal/podagent cmd/federator/internal/service deploy docs
		ingress/edgefilters ingress/ingressxds ingress/ratelimit machine/mesh machine/workloadapi mesh/eastwest/eastwestxds
		mesh/egressxds mesh/sidecarxds replica replica/inpod replica/xdsserver signals/health telemetry/cause
		telemetry/envoystats telemetry/lrs telemetry/tap telemetry/taprelay test/internal/transparency xds/ir xds/relay
		xds/translate xds/translate/grpc cmd/federator/internal/objects test/stored
	`},
}

func TestOnlyListedTestsLinkLargeDependencies(t *testing.T) {
	linked := linkedByTests(t)
	for _, large := range largeDependencies {
		allowed := strings.Fields(large.allowed)
		for pkg, dependencies := range linked {
			if dependencies[large.importPath] && !slices.Contains(allowed, pkg) {
				t.Errorf("the tests of %s link %s; find the import with \"go list -deps -test ./%s\", "+
					"and move the names that they need to a small package, or else add them to the list", pkg, large.name, pkg)
			}
		}
		for _, pkg := range allowed {
			if !linked[pkg][large.importPath] {
				t.Errorf("the tests of %s no longer link %s: remove them from the list", pkg, large.name)
			}
		}
	}
}

// linkedByTests returns, for each package with tests, the set of packages in its test binary. "go list -test" would
// take several times as long.
func linkedByTests(t *testing.T) map[string]map[string]bool {
	own := ownPackages(t)
	needs := map[string][]string{}
	var foreign []string
	for _, p := range own {
		needs[p.ImportPath] = p.Imports
		foreign = slices.Concat(foreign, p.Imports, p.TestImports, p.XTestImports)
	}
	foreign = slices.DeleteFunc(foreign, func(path string) bool { return strings.HasPrefix(path, module) })
	slices.Sort(foreign)
	for _, p := range list(t, "ImportPath,Deps", slices.Compact(foreign)...) {
		needs[p.ImportPath] = p.Deps
	}

	linked := map[string]map[string]bool{}
	for _, p := range own {
		if len(p.TestImports)+len(p.XTestImports) == 0 {
			continue
		}
		found := map[string]bool{}
		for queue := slices.Concat(p.Imports, p.TestImports, p.XTestImports); len(queue) > 0; queue = queue[1:] {
			if path := queue[0]; !found[path] {
				found[path] = true
				queue = append(queue, needs[path]...)
			}
		}
		linked[strings.TrimPrefix(p.ImportPath, module)] = found
	}
	return linked
}

// A template calls methods by name. If the program can execute one, the linker keeps every exported method, which is a quarter of it.
func TestTheProductUsesNoTemplates(t *testing.T) {
	for _, p := range list(t, "ImportPath,Imports", "-deps", "./cmd/federator") {
		usesTemplates := slices.Contains(p.Imports, "text/template") || slices.Contains(p.Imports, "html/template")
		if usesTemplates && strings.HasPrefix(p.ImportPath, module) {
			t.Errorf("%s imports a package of templates; build the text with fmt, or a page with gomponents", p.ImportPath)
		}
	}
}
