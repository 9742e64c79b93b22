// Package imports checks which package may import which, so that data flows one way.
package imports

import (
	"slices"
	"strings"
	"testing"
)

const module = "github.com/federator/federator/"

// ground is what every package may import. These import each other in this order only.
var ground = strings.Fields(`
	internal/specsize internal/wait internal/host/fileaccess internal/host/interfaces internal/host/cpuwait internal/host/child internal/brief internal/yamlinput
	identity internal/policy/traffic internal/policy/access internal/rollout/canary internal/machine/maintenance federation/catalog internal/policy/tenancy internal/sidecar peering/pb peering/throttle strictyaml
`)

// plan is what else of ours a package imports: all of it, and nothing more. Those above the
// product (cmd, deploy, docs, test, internal/test) are not in it: nobody imports them but each other.
const plan = `
locality: internal/ingress/publiczone
locality/policyfile: locality
dns: internal/follow locality internal/ingress/publiczone
source:
source/file: source internal/machine/hostnames
source/probe: internal/machine/hostnames
peering/port:
peering/rpc: internal/api/keysetspb internal/api/plaintextpb internal/api/livepb internal/api/routespb internal/api/supportpb internal/api/loadpb internal/kinds/kindspb peering/port internal/api/rolloutpb internal/api/ratelimitpb internal/api/publicdnspb internal/api/tappb
peering/token: internal/pemfile
peering/enroll: peering/port peering/rpc peering/token
peering/svid: internal/host/files internal/wait
peering/replication:
peering/internal/peertest: peering/port
kube: kube/api/v1alpha1
kube/api/v1alpha1:
kube/attest: internal/kube/podtoken
kube/corefile:
kube/exports: kube source internal/kube/kubenames
kube/imports: internal/follow kube locality
kube/intents: internal/kube/writelimit kube kube/api/v1alpha1 locality
kube/laptop: kube/pod internal/kube/kubenames
kube/link: internal/kube/connectiontest internal/api/pages internal/kinds/objectsync internal/kube/podsigner kube/api/v1alpha1 kube/corefile kube/exports kube/imports kube/laptop kube/pod peering/enroll internal/sidecar/inject internal/sidecar/inject internal/ingress internal/ingress/edgepolicy internal/ingress/kubefeed internal/ingress internal/kube/installed
kube/pod:
federation/catalog/rulefile:
federation/gossip: federation/gossip/verdict
federation/gossip/verdict:
federation/state: internal/machine/hostnames
federation/internal/ca/rotation: internal/spiffe/bundle internal/spiffe/jwtsvid
federation/drill: locality internal/ui/reportpage
federation/drill/schedulefile:
internal/api/hide: internal/api/routespb internal/kinds/kindspb peering/rpc
federation/operator: internal/api/hide internal/machine/machinecatalog federation/internal/lostclients internal/sidecar/strictmtls internal/api/plaintextpb internal/region/limits internal/api/routespb internal/kinds internal/kinds/kindspb dns federation/drill federation/gossip federation/internal/diagnose internal/region/membership federation/internal/ca/provenance federation/internal/ca/rotation federation/state internal/spiffe/bundle internal/pemfile locality peering/enroll peering/replication peering/rpc peering/token source source/file internal/version internal/api/rolloutpb internal/rollout/rolloutrun internal/feature/apierror internal/rollout/errorfailover internal/feature internal/eastwest internal/eastwest/lanes internal/ingress/ingresscheck internal/ingress internal/ingress/compile internal/ingress/compile internal/ingress/edgepolicy internal/policy/gatewayapi internal/machine/hostnames internal/machine/lookup internal/spiffe/machinetoken internal/machine/maintenancerun internal/egress/external internal/feature/health
internal/ui/live: internal/api/hide internal/api/livepb locality federation/internal/diagnose internal/feature internal/feature/health internal/ingress/ingresscheck internal/machine/maintenancerun internal/api/plaintextpb internal/egress/external internal/ingress internal/ingress/publiczone internal/sidecar/localcatalog
internal/sidecar/strictmtls: internal/feature internal/region/membership internal/api/plaintextpb internal/sidecar/plaintext
federation/internal/support: internal/api/supportpb
internal/feature: federation/state
internal/feature: federation/state
internal/feature/apierror: federation/state peering/rpc
federation/internal/clock:
internal/region/limits: federation/state
federation/internal/simulation:
federation/internal/ca/keystore: federation/gossip federation/state internal/spiffe/jwtsvid
federation/internal/datadir: federation/gossip federation/internal/ca/keystore federation/state
internal/region/membership: peering/enroll peering/port peering/rpc
federation/internal/addresses: federation/gossip federation/internal/datadir internal/region/membership peering/enroll peering/port
internal/region/consensus: internal/region/limits internal/region/membership federation/state peering/enroll peering/port
federation/internal/readiness: dns internal/region/consensus federation/internal/addresses
federation/internal/publisher: internal/region/limits federation/state source source/probe internal/machine/setmerge internal/machine/hostnames
federation/internal/diagnose: internal/region/limits federation/drill federation/gossip federation/internal/ca/provenance federation/internal/ca/rotation internal/region/membership federation/internal/publisher federation/state internal/spiffe/bundle locality peering/replication peering/rpc source/file internal/feature internal/ingress/publiczone peering/token internal/feature/health internal/ingress
internal/signals/loadreport: internal/api/loadpb peering/rpc internal/feature internal/feature/apierror internal/signals
internal/rollout/errorfailover: internal/signals/loadreport federation/state locality internal/feature internal/feature
internal/eastwest/lanes: federation/state internal/feature internal/feature internal/ingress/publiczone
federation/internal/reachability: source/probe
internal/eastwest: federation/state internal/eastwest/tunnel internal/feature internal/feature
federation/internal/objects: internal/region/consensus internal/region/membership federation/internal/reachability federation/state internal/feature
federation/internal/ca/issuer: federation/internal/clock internal/region/consensus federation/internal/datadir federation/internal/ca/keystore internal/region/membership federation/internal/ca/rotation federation/state internal/spiffe/bundle peering/enroll
federation/internal/registry: federation/internal/ca/issuer internal/region/consensus federation/internal/ca/keystore internal/region/membership federation/internal/ca/rotation federation/state peering/enroll peering/replication peering/rpc peering/port
federation/internal/ca/rotator: federation/internal/registry federation/internal/ca/issuer internal/region/consensus federation/internal/ca/keystore internal/region/membership federation/internal/ca/rotation federation/state internal/spiffe/jwtsvid internal/spiffe/upstreamca peering/enroll peering/rpc
federation/internal/ca/provenance: internal/region/consensus internal/region/membership federation/internal/ca/rotation federation/state peering/rpc
federation/internal/admission: internal/region/limits federation/gossip federation/internal/registry federation/internal/ca/issuer internal/region/consensus federation/internal/ca/keystore internal/region/membership federation/internal/ca/provenance federation/internal/ca/rotation federation/state kube/attest peering/enroll peering/rpc peering/token internal/sidecar/inject internal/ingress internal/ingress
federation/internal/ca/workloads: federation/internal/ca/issuer internal/region/consensus internal/region/membership federation/internal/ca/provenance federation/internal/ca/rotation federation/state internal/spiffe/bundle internal/spiffe/jwtsvid peering/enroll peering/token internal/spiffe/machinetoken
federation/internal/ca/federatedbundles: federation/internal/ca/issuer internal/region/consensus internal/region/membership federation/internal/ca/rotation federation/state internal/spiffe/bundle internal/feature
internal/drillrun: internal/host/files dns federation/drill internal/signals/loadreport internal/region/consensus internal/region/membership federation/state peering/port source/probe internal/feature
internal/rollout: internal/signals/loadreport internal/signals
internal/rollout/rolloutrun: internal/region/consensus internal/drillrun internal/signals/loadreport internal/region/membership internal/rollout federation/state internal/feature/apierror internal/feature internal/feature internal/api/rolloutpb internal/signals
federation/internal/kubecluster: internal/rollout/rolloutrun internal/kinds/objectsync federation/drill internal/region/consensus internal/drillrun internal/region/membership federation/state internal/kube/podsigner kube kube/api/v1alpha1 kube/exports kube/imports kube/intents kube/pod internal/sidecar/localsource internal/sidecar/localcatalog internal/ingress/compile internal/ingress/kubesync internal/ingress/secretreport internal/ingress internal/machine/setmerge internal/egress/external internal/kube/kubenames
federation/internal/lostclients: internal/feature internal/feature federation/state
federation/internal/xdsserver: internal/region/membership federation/internal/addresses internal/xds peering/port peering/rpc
federation: internal/api/keysetspb internal/ingress/ingresscheck internal/api/hide federation/internal/lostclients internal/sidecar/strictmtls internal/eastwest internal/eastwest/lanes internal/eastwest/tunnel internal/ui/live internal/api/livepb internal/api/routespb internal/rollout/errorfailover federation/internal/support internal/api/supportpb internal/signals/loadreport internal/kinds internal/kinds/kindspb dns federation/gossip federation/internal/admission federation/internal/registry federation/internal/ca/issuer federation/internal/clock internal/region/consensus federation/internal/datadir federation/internal/diagnose internal/drillrun federation/internal/ca/keystore federation/internal/kubecluster internal/region/membership federation/internal/objects federation/internal/ca/federatedbundles federation/internal/ca/provenance federation/internal/publisher federation/internal/reachability federation/internal/readiness internal/rollout/rolloutrun federation/internal/ca/rotation federation/internal/ca/rotator federation/internal/addresses federation/internal/ca/workloads federation/internal/xdsserver federation/operator federation/state internal/xds kube kube/exports locality peering/enroll peering/port peering/replication peering/rpc peering/token source/file source/probe internal/feature internal/signals/lrs internal/sidecar/inject internal/ingress/compile internal/ingress/compile internal/ingress/publiczone internal/ingress internal/ingress/publicdns internal/ingress/ratelimit internal/ingress/ingresscheck internal/machine/hostendpoints internal/machine/lookup internal/machine/leases internal/egress/external internal/egress/external internal/machine/maintenancerun internal/feature/apierror internal/feature/health internal/signals/taprelay internal/signals internal/sidecar/webhook
federation/inpod: federation/internal/datadir federation federation/gossip internal/region/membership kube kube/pod peering/enroll peering/token
internal/api/loadpb:
internal/api/plaintextpb:
internal/convert: source/file internal/machine/hostnames internal/machine/definition
internal/follow: locality
internal/sidecar/localcatalog: locality
internal/eastwest/tunnel:
internal/sidecar/capture:
internal/xds/podpatch: internal/kube/podsigner kube/laptop internal/sidecar/inject internal/kube/kubenames internal/xds/envoyprocess
internal/policy/gatewayapi:
internal/kinds/kindtest:
internal/kinds: internal/policy/gatewayapi internal/pemfile internal/spiffe/bundle locality source/file internal/ingress internal/ingress/edgepolicy internal/machine/hostnames internal/egress/external internal/egress
internal/api/livepb:
internal/ui: internal/api/livepb internal/api/loadpb internal/api/rolloutpb
internal/api/routespb:
internal/kinds/kindspb:
internal/api/supportpb:
cmd/federator/internal/replica:
internal/api/rolloutpb:
internal/ui/reportpage:
internal/api/pages:
internal/version:
internal/kube/podsigner: peering/svid
internal/kube/writelimit:
internal/kube/connectiontest: peering/enroll
internal/kinds/v1alpha1: internal/egress internal/ingress/edgepolicy internal/egress/external
internal/kinds/objectsync: internal/kinds/v1alpha1 internal/kube/writelimit internal/policy/gatewayapi kube kube/api/v1alpha1 internal/sidecar/localcatalog internal/egress internal/egress/external
internal/host/accounts:
internal/pemfile:
internal/spiffe/bundle: internal/pemfile
internal/spiffe/jwtsvid:
internal/spiffe/upstreamca: internal/pemfile
internal/host/files:
internal/wait:
internal/spiffe/machinekey: internal/host/files peering/enroll peering/token internal/spiffe/machinetoken
internal/spiffe/workloadapi: internal/host/accounts internal/spiffe/bundle internal/host/files internal/spiffe/jwtsvid internal/wait peering/port peering/svid
cmd/federator/internal/cli:
cmd/federator/internal/identity:
internal/host/systemd:
internal/xds: internal/xds/ir internal/signals/lrs internal/xds/translate internal/eastwest/eastwestxds internal/xds/translate/envoy internal/xds/translate/grpc locality internal/sidecar/sidecarxds internal/ingress internal/ingress/ingressxds internal/api/meshpb internal/machine/machinecatalog internal/egress/external internal/signals internal/signals/envoystats internal/signals/tap internal/sidecar/sidecarxds
internal/xds/bootstrap: internal/xds/ir internal/xds/translate internal/eastwest/eastwestxds internal/xds/translate/envoy internal/xds/translate/grpc peering/svid internal/ingress
internal/xds/inprocess: internal/xds/translate/grpc
internal/xds/ir: internal/follow internal/eastwest/tunnel locality internal/egress/external internal/signals
internal/signals/lrs: internal/xds/ir internal/xds/translate internal/egress/external
internal/sidecar/plaintext:
internal/xds/relay: peering/svid peering/rpc internal/xds/translate/grpc
internal/xds/summary: internal/xds/ir internal/xds/translate internal/xds/translate/envoy
internal/xds/translate: internal/xds/ir
internal/eastwest/eastwestxds: internal/eastwest/tunnel internal/xds/ir internal/xds/translate internal/xds/translate/envoy
internal/xds/translate/envoy: internal/xds/ir internal/xds/translate internal/policy/traffic internal/egress/external internal/xds/envoyprocess
internal/xds/translate/grpc: internal/xds/ir internal/xds/translate
internal/sidecar/inject: internal/sidecar/capture internal/kube/podtoken internal/xds/envoyprocess
internal/sidecar/localsource: internal/sidecar/inject internal/sidecar/localcatalog kube kube/imports
internal/sidecar/inject: internal/sidecar/inject
internal/egress:
internal/sidecar/sidecarxds: internal/xds/ir internal/xds/translate internal/xds/translate/envoy internal/egress/external
internal/sidecar/cni: internal/sidecar/capture internal/sidecar/inject
internal/ingress: internal/ingress/edgepolicy
internal/api/ratelimitpb:
internal/api/keysetspb:
internal/ingress/ingresscheck: internal/api/keysetspb internal/ingress
internal/ingress/compile: internal/ingress/compile internal/ingress/edgepolicy internal/policy/gatewayapi
internal/ingress/compile: internal/ingress internal/ingress/edgepolicy internal/policy/gatewayapi
internal/ingress/edgepolicy:
internal/ingress:
internal/ingress/ratelimit: internal/api/ratelimitpb internal/ingress internal/ingress/edgepolicy internal/policy/traffic
internal/policy/traffic:
internal/ingress/edgefilters: internal/api/keysetspb internal/ingress internal/ingress/edgepolicy internal/policy/traffic internal/xds/translate internal/xds/translate/envoy internal/xds/ir
internal/ingress/publicdns: internal/feature internal/api/publicdnspb internal/ingress internal/ingress/publiczone source
internal/api/publicdnspb:
internal/ingress/publiczone:
internal/ingress/kubefeed: internal/ingress/compile internal/ingress/edgepolicy kube
internal/ingress/kubesync: internal/ingress internal/ingress/compile internal/ingress/edgepolicy internal/ingress/kubefeed internal/ingress/secretreport internal/ingress internal/kinds/objectsync internal/kube/writelimit internal/sidecar/localcatalog
internal/ingress/provisioner: internal/ingress internal/ingress/compile internal/ingress/kubefeed internal/ingress/secretreport internal/ingress internal/sidecar/inject internal/kube/podtoken internal/xds/envoyprocess
internal/ingress/secretreport: internal/host/files internal/ingress/compile peering/svid
internal/ingress:
internal/kube/installed: internal/ingress internal/sidecar/inject internal/sidecar/inject
internal/ingress/ingressxds: internal/ingress internal/xds/ir internal/xds/translate internal/ingress/edgefilters internal/xds/translate/envoy
internal/ingress/ingresscheck: internal/ingress/ingresscheck internal/feature internal/feature federation/state internal/ingress/compile internal/ingress/compile internal/ingress
internal/spiffe/machinetoken: peering/enroll peering/token
internal/machine/hostendpoints: internal/feature federation/state internal/machine/hostnames internal/machine/lookup source
internal/machine/hostnames:
internal/machine/lookup: internal/machine/hostnames
internal/machine/lease: internal/spiffe/machinetoken peering/enroll peering/token
internal/machine/check: internal/host/files internal/machine/definition internal/pemfile source/probe
internal/machine/definition: internal/host/files internal/machine/lease internal/pemfile source/file
internal/machine/program: internal/host/accounts
internal/machine/registrar: internal/host/files internal/machine/lease internal/machine/check internal/machine/definition internal/spiffe/machinekey internal/spiffe/machinetoken peering/enroll peering/token
internal/machine/leases: internal/feature internal/region/limits internal/machine/setmerge internal/machine/lease internal/spiffe/machinetoken peering/enroll peering/port peering/token source source/probe
internal/machine/setmerge:
internal/egress/external: internal/feature internal/egress/external
internal/api/meshpb:
internal/egress/external: internal/machine/hostnames internal/machine/lookup internal/egress
internal/sidecar/flush: internal/host/sockets
internal/host/sockets:
internal/machine/mesh: internal/sidecar/flush internal/host/sockets internal/api/meshpb internal/sidecar/capture internal/host/files internal/machine/mesh/resolver internal/wait internal/spiffe/machinekey internal/version internal/xds/bootstrap internal/xds/relay peering/enroll peering/rpc peering/svid internal/xds/envoyprocess
internal/machine/mesh/resolver: internal/api/meshpb
internal/machine/machinecatalog: internal/egress
internal/machine/maintenancerun: internal/feature internal/feature federation/state
internal/feature/health: internal/feature
internal/signals/taprelay: internal/feature/apierror internal/feature internal/api/tappb internal/signals/tap peering/rpc
internal/api/tappb:
internal/signals:
internal/signals/envoystats: internal/egress/external internal/signals internal/xds/ir
internal/signals/tap: internal/api/tappb internal/egress/external internal/xds/ir
internal/kube/kubenames:
internal/kube/podtoken:
internal/xds/envoyprocess:
internal/sidecar/sidecarxds: internal/machine/machinecatalog internal/sidecar/plaintext internal/sidecar/sidecarxds
internal/sidecar/webhook: internal/sidecar/inject
`

func TestPackagesImportWhatThePlanSays(t *testing.T) {
	planned := map[string][]string{}
	for line := range strings.Lines(plan) {
		if pkg, imports, ok := strings.Cut(line, ":"); ok {
			planned[pkg] = strings.Fields(imports)
		}
	}
	for pkg, imports := range imported(t) {
		above := func(p string) bool {
			top, _, _ := strings.Cut(p, "/")
			return slices.Contains([]string{"cmd", "deploy", "docs", "test"}, top) || strings.HasPrefix(p, "internal/test/")
		}
		if above(pkg) {
			continue
		}
		at := slices.Index(ground, pkg)
		want, known := planned[pkg]
		delete(planned, pkg)
		if !known && at < 0 {
			t.Errorf("package %s is not in the plan: give it a line there, with what it may import", pkg)
			continue
		}
		for _, p := range imports {
			switch lower := slices.Index(ground, p); {
			case at >= 0 && (lower < 0 || lower > at):
				t.Errorf("package %s is ground that every package stands on, and imports %s: move what it needs of it, or pass it in", pkg, p)
			case lower < 0 && !slices.Contains(want, p):
				t.Errorf("package %s imports %s, which the plan does not allow: let the caller pass in what it needs (an interface, a func), or move it to where it belongs; only if the way is right add it to the plan", pkg, p)
			}
		}
		for _, p := range want {
			if !slices.Contains(imports, p) {
				t.Errorf("package %s no longer imports %s: take that out of the plan", pkg, p)
			}
		}
	}
	for pkg := range planned {
		t.Errorf("there is no package %s any more: take it out of the plan", pkg)
	}
}

// imported returns what each package of the module imports of the others, its tests left out.
func imported(t *testing.T) map[string][]string {
	all := map[string][]string{}
	for _, p := range ownPackages(t) {
		pkg := strings.TrimPrefix(p.ImportPath, module)
		all[pkg] = []string{}
		for _, path := range p.Imports {
			if own, ok := strings.CutPrefix(path, module); ok {
				all[pkg] = append(all[pkg], own)
			}
		}
	}
	return all
}
