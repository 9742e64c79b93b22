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
	identity internal/traffic internal/traffic/access internal/traffic/canary internal/maintenance federation/catalog internal/tenancy internal/sidecar peering/pb peering/throttle strictyaml
`)

// plan is what else of ours a package imports: all of it, and nothing more. Those above the
// product (cmd, deploy, docs, test, internal/test) are not in it: nobody imports them but each other.
const plan = `
locality: internal/ingress/publiczone
locality/policyfile: locality
dns: internal/follow locality internal/ingress/publiczone
source:
source/file: source internal/hostnames
source/probe: internal/hostnames
peering/port:
peering/rpc: internal/api/keysetspb internal/api/plaintextpb internal/api/livepb internal/api/routespb internal/api/supportpb internal/api/loadpb internal/kinds/kindspb peering/port internal/api/rolloutpb internal/api/ratelimitpb internal/api/publicdnspb internal/api/tappb
peering/token: internal/pemfile
peering/enroll: peering/port peering/rpc peering/token
peering/svid: internal/host/files internal/retry
peering/replication:
peering/internal/peertest: peering/port
kube: kube/api/v1alpha1
kube/api/v1alpha1:
kube/attest: internal/kube/podtoken
kube/corefile:
kube/exports: kube source internal/kube/kubenames
kube/imports: internal/follow kube locality
kube/intents: internal/kube/ratelimit kube kube/api/v1alpha1 locality
kube/laptop: kube/pod internal/kube/kubenames
kube/link: internal/kube/connectiontest internal/pages internal/kube/objectsync internal/kube/podsigner kube/api/v1alpha1 kube/corefile kube/exports kube/imports kube/laptop kube/pod peering/enroll internal/kube/inject internal/kube/sidecarsetup internal/ingress internal/ingress/edge internal/kube/gatewayfeed internal/kube/ingresssetup internal/kube/installed
kube/pod:
federation/catalog/rulefile:
federation/gossip: federation/gossip/verdict
federation/gossip/verdict:
federation/state: internal/hostnames
federation/internal/ca/rotation: internal/spiffe/bundle internal/spiffe/jwtsvid
federation/drill: locality internal/reportpage
federation/drill/schedulefile:
federation/internal/hide: internal/api/routespb internal/kinds/kindspb peering/rpc
federation/operator: federation/internal/hide internal/machinecatalog federation/internal/lostclients federation/internal/strictmtls internal/api/plaintextpb federation/internal/limits internal/api/routespb internal/kinds internal/kinds/kindspb dns federation/drill federation/gossip federation/internal/diagnose federation/internal/membership federation/internal/ca/provenance federation/internal/ca/rotation federation/state internal/spiffe/bundle internal/pemfile locality peering/enroll peering/replication peering/rpc peering/token source source/file internal/version internal/api/rolloutpb federation/internal/rolloutrun federation/internal/apierror federation/internal/errorfailover federation/internal/feature federation/internal/gateways federation/internal/lanes federation/internal/ingresscheck internal/ingress internal/ingress/applied internal/ingress/compile internal/ingress/edge internal/traffic/gatewayapi internal/hostnames internal/hostnames/lookup internal/spiffe/machinetoken federation/internal/maintenancerun internal/external federation/internal/health
federation/internal/live: federation/internal/hide internal/api/livepb locality federation/internal/diagnose federation/internal/feature federation/internal/health federation/internal/ingresscheck federation/internal/maintenancerun internal/api/plaintextpb internal/external internal/ingress internal/ingress/publiczone internal/localcatalog
federation/internal/strictmtls: federation/internal/feature federation/internal/membership internal/api/plaintextpb internal/xds/plaintext
federation/internal/support: internal/api/supportpb
federation/internal/feature: federation/state
federation/internal/reconcile: federation/state
federation/internal/apierror: federation/state peering/rpc
federation/internal/clock:
federation/internal/limits: federation/state
federation/internal/simulation:
federation/internal/ca/keystore: federation/gossip federation/state internal/spiffe/jwtsvid
federation/internal/datadir: federation/gossip federation/internal/ca/keystore federation/state
federation/internal/membership: peering/enroll peering/port peering/rpc
federation/internal/addresses: federation/gossip federation/internal/datadir federation/internal/membership peering/enroll peering/port
federation/internal/consensus: federation/internal/limits federation/internal/membership federation/state peering/enroll peering/port
federation/internal/readiness: dns federation/internal/consensus federation/internal/addresses
federation/internal/publisher: federation/internal/limits federation/state source source/probe federation/internal/setmerge internal/hostnames
federation/internal/diagnose: federation/internal/limits federation/drill federation/gossip federation/internal/ca/provenance federation/internal/ca/rotation federation/internal/membership federation/internal/publisher federation/state internal/spiffe/bundle locality peering/replication peering/rpc source/file federation/internal/feature internal/ingress/publiczone peering/token federation/internal/health internal/ingress
federation/internal/loadreport: internal/api/loadpb peering/rpc federation/internal/feature federation/internal/apierror internal/golden
federation/internal/errorfailover: federation/internal/loadreport federation/state locality federation/internal/feature federation/internal/reconcile
federation/internal/lanes: federation/state federation/internal/feature federation/internal/reconcile internal/ingress/publiczone
federation/internal/reachability: source/probe
federation/internal/gateways: federation/state internal/tunnel federation/internal/feature federation/internal/reconcile
federation/internal/objects: federation/internal/consensus federation/internal/membership federation/internal/reachability federation/state federation/internal/reconcile
federation/internal/ca/issuer: federation/internal/clock federation/internal/consensus federation/internal/datadir federation/internal/ca/keystore federation/internal/membership federation/internal/ca/rotation federation/state internal/spiffe/bundle peering/enroll
federation/internal/registry: federation/internal/ca/issuer federation/internal/consensus federation/internal/ca/keystore federation/internal/membership federation/internal/ca/rotation federation/state peering/enroll peering/replication peering/rpc peering/port
federation/internal/ca/rotator: federation/internal/registry federation/internal/ca/issuer federation/internal/consensus federation/internal/ca/keystore federation/internal/membership federation/internal/ca/rotation federation/state internal/spiffe/jwtsvid internal/spiffe/upstreamca peering/enroll peering/rpc
federation/internal/ca/provenance: federation/internal/consensus federation/internal/membership federation/internal/ca/rotation federation/state peering/rpc
federation/internal/admission: federation/internal/limits federation/gossip federation/internal/registry federation/internal/ca/issuer federation/internal/consensus federation/internal/ca/keystore federation/internal/membership federation/internal/ca/provenance federation/internal/ca/rotation federation/state kube/attest peering/enroll peering/rpc peering/token internal/kube/inject internal/ingress internal/kube/ingresssetup
federation/internal/ca/workloads: federation/internal/ca/issuer federation/internal/consensus federation/internal/membership federation/internal/ca/provenance federation/internal/ca/rotation federation/state internal/spiffe/bundle internal/spiffe/jwtsvid peering/enroll peering/token internal/spiffe/machinetoken
federation/internal/ca/federatedbundles: federation/internal/ca/issuer federation/internal/consensus federation/internal/membership federation/internal/ca/rotation federation/state internal/spiffe/bundle federation/internal/reconcile
federation/internal/drillrun: internal/host/files dns federation/drill federation/internal/loadreport federation/internal/consensus federation/internal/membership federation/state peering/port source/probe federation/internal/reconcile
federation/internal/rollout: federation/internal/loadreport internal/golden
federation/internal/rolloutrun: federation/internal/consensus federation/internal/drillrun federation/internal/loadreport federation/internal/membership federation/internal/rollout federation/state federation/internal/apierror federation/internal/feature federation/internal/reconcile internal/api/rolloutpb internal/golden
federation/internal/kubecluster: federation/internal/rolloutrun internal/kube/objectsync federation/drill federation/internal/consensus federation/internal/drillrun federation/internal/membership federation/state internal/kube/podsigner kube kube/api/v1alpha1 kube/exports kube/imports kube/intents kube/pod internal/kube/localsource internal/localcatalog internal/ingress/compile internal/kube/gatewaysync internal/kube/ingressreport internal/kube/ingresssetup federation/internal/setmerge internal/external internal/kube/kubenames
federation/internal/lostclients: federation/internal/feature federation/internal/reconcile federation/state
federation/internal/xdsserver: federation/internal/membership federation/internal/addresses internal/xds peering/port peering/rpc
federation: internal/api/keysetspb internal/ingress/keysets federation/internal/hide federation/internal/lostclients federation/internal/strictmtls federation/internal/gateways federation/internal/lanes internal/tunnel federation/internal/live internal/api/livepb internal/api/routespb federation/internal/errorfailover federation/internal/support internal/api/supportpb federation/internal/loadreport internal/kinds internal/kinds/kindspb dns federation/gossip federation/internal/admission federation/internal/registry federation/internal/ca/issuer federation/internal/clock federation/internal/consensus federation/internal/datadir federation/internal/diagnose federation/internal/drillrun federation/internal/ca/keystore federation/internal/kubecluster federation/internal/membership federation/internal/objects federation/internal/ca/federatedbundles federation/internal/ca/provenance federation/internal/publisher federation/internal/reachability federation/internal/readiness federation/internal/rolloutrun federation/internal/ca/rotation federation/internal/ca/rotator federation/internal/addresses federation/internal/ca/workloads federation/internal/xdsserver federation/operator federation/state internal/xds kube kube/exports locality peering/enroll peering/port peering/replication peering/rpc peering/token source/file source/probe federation/internal/feature internal/xds/lrs internal/kube/inject internal/ingress/applied internal/ingress/compile internal/ingress/publiczone internal/kube/ingresssetup federation/internal/publicdns internal/ratelimit federation/internal/ingresscheck federation/internal/hostendpoints internal/hostnames/lookup federation/internal/leases federation/internal/externalcheck internal/external federation/internal/maintenancerun federation/internal/apierror federation/internal/health federation/internal/taprelay internal/golden internal/kube/inject/webhook
federation/inpod: federation/internal/datadir federation federation/gossip federation/internal/membership kube kube/pod peering/enroll peering/token
internal/api/loadpb:
internal/api/plaintextpb:
internal/convert: source/file internal/hostnames internal/machine/definition
internal/follow: locality
internal/localcatalog: locality
internal/tunnel:
internal/capture:
internal/kube/mesh: internal/kube/podsigner kube/laptop internal/kube/inject internal/kube/kubenames internal/xds/envoyprocess
internal/traffic/gatewayapi:
internal/traffic/kindtest:
internal/kinds: internal/traffic/gatewayapi internal/pemfile internal/spiffe/bundle locality source/file internal/ingress internal/ingress/edge internal/hostnames internal/external internal/traffic/egress
internal/api/livepb:
internal/ui: internal/api/livepb internal/api/loadpb internal/api/rolloutpb
internal/api/routespb:
internal/kinds/kindspb:
internal/api/supportpb:
internal/redact:
internal/api/rolloutpb:
internal/reportpage:
internal/pages:
internal/version:
internal/kube/podsigner: peering/svid
internal/kube/ratelimit:
internal/kube/connectiontest: peering/enroll
internal/kube/api/v1alpha1: internal/traffic/egress internal/ingress/edge internal/external
internal/kube/objectsync: internal/kube/api/v1alpha1 internal/kube/ratelimit internal/traffic/gatewayapi kube kube/api/v1alpha1 internal/localcatalog internal/traffic/egress internal/external
internal/host/accounts:
internal/pemfile:
internal/spiffe/bundle: internal/pemfile
internal/spiffe/jwtsvid:
internal/spiffe/upstreamca: internal/pemfile
internal/host/files:
internal/retry:
internal/spiffe/machinekey: internal/host/files peering/enroll peering/token internal/spiffe/machinetoken
internal/spiffe/workloadapi: internal/host/accounts internal/spiffe/bundle internal/host/files internal/spiffe/jwtsvid internal/retry peering/port peering/svid
internal/host/logqueue:
internal/spiffe/reload:
internal/host/systemd:
internal/xds: internal/xds/ir internal/xds/lrs internal/xds/translate internal/xds/translate/eastwest internal/xds/translate/envoy internal/xds/translate/grpc locality internal/xds/translate/transparent internal/ingress internal/xds/translate/edgeproxy internal/api/meshpb internal/machinecatalog internal/external internal/golden internal/xds/signals internal/xds/tap internal/xds/plaintext/accesslog
internal/xds/bootstrap: internal/xds/ir internal/xds/translate internal/xds/translate/eastwest internal/xds/translate/envoy internal/xds/translate/grpc peering/svid internal/ingress
internal/xds/inprocess: internal/xds/translate/grpc
internal/xds/ir: internal/follow internal/tunnel locality internal/external internal/golden
internal/xds/lrs: internal/xds/ir internal/xds/translate internal/external
internal/xds/plaintext:
internal/xds/relay: peering/svid peering/rpc internal/xds/translate/grpc
internal/xds/summary: internal/xds/ir internal/xds/translate internal/xds/translate/envoy
internal/xds/translate: internal/xds/ir
internal/xds/translate/eastwest: internal/tunnel internal/xds/ir internal/xds/translate internal/xds/translate/envoy
internal/xds/translate/envoy: internal/xds/ir internal/xds/translate internal/ratelimit/descriptor internal/external internal/xds/envoyprocess
internal/xds/translate/grpc: internal/xds/ir internal/xds/translate
internal/kube/inject: internal/capture internal/kube/podtoken internal/xds/envoyprocess
internal/kube/localsource: internal/kube/inject internal/localcatalog kube kube/imports
internal/kube/sidecarsetup: internal/kube/inject
internal/traffic/egress:
internal/xds/translate/transparent: internal/xds/ir internal/xds/translate internal/xds/translate/envoy internal/external
internal/kube/cni: internal/capture internal/kube/inject
internal/ingress: internal/ingress/edge
internal/api/ratelimitpb:
internal/api/keysetspb:
internal/ingress/keysets: internal/api/keysetspb internal/ingress
internal/ingress/applied: internal/ingress/compile internal/ingress/edge internal/traffic/gatewayapi
internal/ingress/compile: internal/ingress internal/ingress/edge internal/traffic/gatewayapi
internal/ingress/edge:
internal/ingress/envoyadmin:
internal/ratelimit: internal/api/ratelimitpb internal/ingress internal/ingress/edge internal/ratelimit/descriptor
internal/ratelimit/descriptor:
internal/xds/translate/edgefilters: internal/api/keysetspb internal/ingress internal/ingress/edge internal/ratelimit/descriptor internal/xds/translate internal/xds/translate/envoy internal/xds/ir
federation/internal/publicdns: federation/internal/feature internal/api/publicdnspb internal/ingress internal/ingress/publiczone source
internal/api/publicdnspb:
internal/ingress/publiczone:
internal/kube/gatewayfeed: internal/ingress/compile internal/ingress/edge kube
internal/kube/gatewaysync: internal/ingress internal/ingress/compile internal/ingress/edge internal/kube/gatewayfeed internal/kube/ingressreport internal/kube/ingresssetup internal/kube/objectsync internal/kube/ratelimit internal/localcatalog
internal/kube/ingresscontroller: internal/ingress internal/ingress/compile internal/kube/gatewayfeed internal/kube/ingressreport internal/kube/ingresssetup internal/kube/inject internal/kube/podtoken internal/xds/envoyprocess
internal/kube/ingressreport: internal/host/files internal/ingress/compile peering/svid
internal/kube/ingresssetup:
internal/kube/installed: internal/kube/ingresssetup internal/kube/inject internal/kube/sidecarsetup
internal/xds/translate/edgeproxy: internal/ingress internal/xds/ir internal/xds/translate internal/xds/translate/edgefilters internal/xds/translate/envoy
federation/internal/ingresscheck: internal/ingress/keysets federation/internal/feature federation/internal/reconcile federation/state internal/ingress/applied internal/ingress/compile internal/ingress
internal/spiffe/machinetoken: peering/enroll peering/token
federation/internal/hostendpoints: federation/internal/feature federation/state internal/hostnames internal/hostnames/lookup source
internal/hostnames:
internal/hostnames/lookup: internal/hostnames
internal/lease: internal/spiffe/machinetoken peering/enroll peering/token
internal/machine/check: internal/host/files internal/machine/definition internal/pemfile source/probe
internal/machine/definition: internal/host/files internal/lease internal/pemfile source/file
internal/machine/program: internal/host/accounts
internal/machine/registrar: internal/host/files internal/lease internal/machine/check internal/machine/definition internal/spiffe/machinekey internal/spiffe/machinetoken peering/enroll peering/token
federation/internal/leases: federation/internal/feature federation/internal/limits federation/internal/setmerge internal/lease internal/spiffe/machinetoken peering/enroll peering/port peering/token source source/probe
federation/internal/setmerge:
federation/internal/externalcheck: federation/internal/feature internal/external
internal/api/meshpb:
internal/external: internal/hostnames internal/hostnames/lookup internal/traffic/egress
internal/flush: internal/host/sockets
internal/host/sockets:
internal/machine/mesh: internal/flush internal/host/sockets internal/api/meshpb internal/capture internal/host/files internal/machine/mesh/resolver internal/retry internal/spiffe/machinekey internal/version internal/xds/bootstrap internal/xds/relay peering/enroll peering/rpc peering/svid internal/xds/envoyprocess
internal/machine/mesh/resolver: internal/api/meshpb
internal/machinecatalog: internal/traffic/egress
federation/internal/maintenancerun: federation/internal/feature federation/internal/reconcile federation/state
federation/internal/health: federation/internal/feature
federation/internal/taprelay: federation/internal/apierror federation/internal/feature internal/api/tappb internal/xds/tap peering/rpc
internal/api/tappb:
internal/golden:
internal/xds/signals: internal/external internal/golden internal/xds/ir
internal/xds/tap: internal/api/tappb internal/external internal/xds/ir
internal/kube/kubenames:
internal/kube/podtoken:
internal/xds/envoyprocess:
internal/xds/plaintext/accesslog: internal/machinecatalog internal/xds/plaintext internal/xds/translate/transparent
internal/kube/inject/webhook: internal/kube/inject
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
