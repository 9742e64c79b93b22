package stored

import (
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/selfcheck"
	"github.com/federator/federator/ingress/ingresscheck"
	"github.com/federator/federator/ingress/zonerecords"
	"github.com/federator/federator/kinds/bundle"
	"github.com/federator/federator/machine/leases"
	"github.com/federator/federator/mesh/grants"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/replica/xdsclients"
	"github.com/federator/federator/test/support/must"
)

// list is a spec whose only field is a list.
type list[Entry any] map[string][]Entry

// provenanceRecord has the fields of the type that package provenance does not export.
type provenanceRecord struct {
	Chain     provenance.Chain  `json:"chain"`
	Creations []json.RawMessage `json:"creations,omitempty"`
	Known     map[string]int64  `json:"known,omitempty"`
}

// specTypes returns the Go type of the spec of every stored kind.
func specTypes() map[catalog.ObjectKind]reflect.Type {
	types := map[catalog.ObjectKind]reflect.Type{
		"accesspolicy":         reflect.TypeFor[access.Stored](),
		"acme-challenges":      reflect.TypeFor[zonerecords.Challenges](),
		"active-backend":       reflect.TypeFor[canary.Active](),
		"ballot":               reflect.TypeFor[catalog.Ballot](),
		"breaker":              reflect.TypeFor[catalog.BreakerDecision](),
		"bundle":               reflect.TypeFor[bundle.Fetched](),
		"cluster-evacuation":   reflect.TypeFor[traffic.FromCluster[catalog.ScopedEvacuation]](),
		"clustermtls":          reflect.TypeFor[traffic.FromCluster[access.StoredMTLS]](),
		"clusterpolicy":        reflect.TypeFor[catalog.ClusterPolicy](),
		"departure":            reflect.TypeFor[any](), // its type is not exported
		"distances":            reflect.TypeFor[catalog.Distances](),
		"drill":                reflect.TypeFor[catalog.Drill](),
		"drill-calls":          reflect.TypeFor[drill.Evidence](),
		"drill-requests":       reflect.TypeFor[catalog.DrillRequests](),
		"drill-samples":        reflect.TypeFor[catalog.DrillSamples](),
		"egressgrants":         reflect.TypeFor[list[grants.Grant]](),
		"evacuation":           reflect.TypeFor[catalog.RegionEvacuation](),
		"expectedclients":      reflect.TypeFor[list[xdsclients.Client]](),
		"expiringcertificates": reflect.TypeFor[list[ingresscheck.Expiring]](),
		"failback-release":     reflect.TypeFor[catalog.FailbackRelease](),
		"failures":             reflect.TypeFor[catalog.FailureRecord](),
		"gate":                 reflect.TypeFor[catalog.Gate](),
		"gatewayenvoys":        reflect.TypeFor[list[ingresscheck.Presence]](),
		"lanes":                reflect.TypeFor[catalog.LanePage](),
		"lostservices":         reflect.TypeFor[list[leases.Loss]](),
		"machine":              reflect.TypeFor[machinetoken.Record](),
		"mtls":                 reflect.TypeFor[catalog.MTLS](),
		"networkgateway":       reflect.TypeFor[catalog.Gateway](),
		"operator":             reflect.TypeFor[catalog.Operator](),
		"primary":              reflect.TypeFor[catalog.PrimaryRecord](),
		"provenance":           reflect.TypeFor[provenanceRecord](),
		"regiontrust":          reflect.TypeFor[catalog.RegionTrust](),
		"removal":              reflect.TypeFor[catalog.Removal](),
		"replicapauses":        reflect.TypeFor[selfcheck.Pauses](),
		"rollout-ballot":       reflect.TypeFor[canary.Ballot](),
		"rollout-run":          reflect.TypeFor[canary.Rollout](),
		"scoped-evacuation":    reflect.TypeFor[catalog.ScopedEvacuation](),
		"signature":            reflect.TypeFor[map[string]any](), // nothing reads these lists of release 0.8 and earlier
		"standby":              reflect.TypeFor[catalog.StandbyRecord](),
		"trustdomain":          reflect.TypeFor[bundle.Partner](),
		"tunnelgeneration":     reflect.TypeFor[catalog.TunnelGeneration](),
	}
	for _, k := range builtin.All() {
		if types[k.StoredAs] == nil && !k.Kubernetes.Only && !slices.Contains(storedOtherwise, k.Name) {
			types[k.StoredAs] = k.Type
		}
		if copied := k.Kubernetes.CopiedAs; copied != "" && types[copied] == nil {
			types[copied] = reflect.StructOf([]reflect.StructField{
				{Name: "CreatedAt", Type: reflect.TypeFor[time.Time](), Tag: `json:"createdAt"`},
				{Name: "Spec", Type: types[k.StoredAs], Tag: `json:"spec"`},
			})
		}
	}
	return types
}

// storedOtherwise are the kinds of "apply" that have no stored kind of their name.
var storedOtherwise = []string{"StaticService", "Rollout"}

// checkSpecs decodes each object into today's type and encodes it again. Every value must survive that.
func checkSpecs(t *testing.T, objects []*catalog.Object) {
	t.Helper()
	types := specTypes()
	for _, o := range objects {
		if o.Deleted {
			continue
		}
		if types[o.Kind] == nil {
			t.Errorf("%s: specTypes lacks its kind", o.ObjectKey)
			continue
		}
		spec := reflect.New(types[o.Kind]).Interface()
		if err := json.Unmarshal(o.Spec, spec); err != nil {
			t.Errorf("%s: %v", o.ObjectKey, err)
			continue
		}
		expectSameJSON(t, o.String(), o.Spec, spec)
	}
}

// declaredKind matches the constants of the kinds that replicas write themselves.
var declaredKind = regexp.MustCompile(`ObjectKind = "([-a-z]+)"`)

// retiredKinds were last written by 0.8, whose fixture has them.
var retiredKinds = []catalog.ObjectKind{"evacuation", "signature"}

func TestNewestFixtureHasEveryKind(t *testing.T) {
	kinds := slices.Collect(maps.Keys(specTypes()))
	must.OK(t, filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range declaredKind.FindAllSubmatch(source, -1) {
			kinds = append(kinds, catalog.ObjectKind(match[1]))
		}
		return err
	}))
	all := releases(t)
	newest := all[len(all)-1]
	live := liveKinds(t, stateOf(t, unpack(t, newest), "west"))
	slices.Sort(kinds)
	for _, kind := range slices.Compact(kinds) {
		if !live[string(kind)] && !slices.Contains(retiredKinds, kind) {
			t.Errorf("the fixture of %s has no object of the kind %s; add a step and write this tree's fixture, as README.md says", newest, kind)
		}
	}
}
