package istio

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/automaton"
)

// The limits of one conversion.
const (
	// MaxFileBytes limits each file, and MaxBytes all of them together.
	MaxFileBytes = 16 << 20
	MaxBytes     = 64 << 20

	maxObjects = 20_000
	// maxSteps limits the work that grows faster than the input, such as proofs and the matching of selectors.
	maxSteps = 200_000_000
)

var errTooLarge = errors.New("the input is too large or too complex; convert a few namespaces at a time, each with Istio's root namespace")

// File is a file of manifests, or the output of "kubectl get".
type File struct {
	Name string
	Data []byte
}

// Options supply what the files do not say.
type Options struct {
	// Namespace is that of the objects that name none. Without it they are in "default", and policies get a warning.
	Namespace string
	// Now is the time from which faults expire.
	Now time.Time
}

// Result is a finished conversion.
type Result struct {
	// Objects are valid, and in the order in which they should be applied.
	Objects []Object
	// Remarks are in the order of the input.
	Remarks []Remark
	// Read counts Istio's objects in the input.
	Read int
}

// conversion is the state of one call of Convert.
type conversion struct {
	Options
	remarks
	output
	steps    int
	searcher automaton.Searcher

	sources []*source
	mesh    meshConfig
	cluster

	destinationRules map[string]*destinationRule // by host
	virtualServices  []*virtualService           // the oldest first
	ingresses        []*gatewayPods
	authorizations   []*authorization
	authentications  []*requestAuthentication
	// installed are the Services of the gateways of IstioOperators, each with one workload.
	installed []*service
	// published is by the namespace of the Service.
	published map[string][]publication
	// routed has the ports for which a route was written. The number is zero for all ports of a Service.
	routed map[routedPort]bool
	// isSplit has the Services whose routes have other backends, and links each such pair with the host of its route.
	isSplit        map[traffic.Name]bool
	links          map[[2]traffic.Name]*node
	externalRoutes []externalRoute
	// called has the Services that get Istio's settings and defaults.
	called map[traffic.Name]calledService
	grants map[grant]*source
	proofs map[string]*solution
}

// Convert converts the objects of all files together, because they refer to each other. It returns an error, and no
// objects, if a file cannot be read: that file may have had a restriction.
func Convert(files []File, o Options) (*Result, error) {
	c := &conversion{
		Options:          o,
		destinationRules: map[string]*destinationRule{},
		published:        map[string][]publication{},
		routed:           map[routedPort]bool{},
		isSplit:          map[traffic.Name]bool{},
		links:            map[[2]traffic.Name]*node{},
		called:           map[traffic.Name]calledService{},
		grants:           map[grant]*source{},
		proofs:           map[string]*solution{},
	}
	if err := c.read(files); err != nil {
		return nil, err
	}
	result := &Result{}
	for _, s := range c.sources {
		if s.isIstio() {
			result.Read++
		}
	}
	if result.Read == 0 {
		return nil, fmt.Errorf("expected objects of Istio, found none in %d files", len(files))
	}
	for _, step := range []func(){
		c.readMeshConfig, c.readCluster, c.readOperators, c.readGateways, c.readPublications,
		c.readDestinationRules, c.readVirtualServices, c.readSecurity,
		c.convertMeshRoutes, c.convertGateways, c.convertServiceEntries, c.reportUnusedRules, c.writeServicePolicies,
		c.convertSecurity, c.convertTelemetry, c.writeGrants, c.reportMarks, c.reportLeftovers, c.warnOfGuesses,
	} {
		step()
		if !c.spend(0) || len(c.objects) > maxObjects {
			return nil, errTooLarge
		}
	}
	result.Objects = c.sortedObjects()
	result.Remarks = c.sortedRemarks()
	return result, nil
}

// spend counts work, and reports whether the conversion may go on. If not, the step ends early and its result is discarded.
func (c *conversion) spend(steps int) bool {
	c.steps += steps
	return c.steps <= maxSteps && len(c.objects) <= maxObjects
}

// witnesses is [automaton.Searcher.Witnesses] within the limit of the conversion.
func (c *conversion) witnesses(expressions []string, start, alphabet string) (texts []string, complete bool) {
	if strings.Contains(alphabet, "x") {
		alphabet = "x" + alphabet // which a reader of a reported request takes for any letter
	}
	c.searcher.Budget = maxSteps - c.steps
	texts, complete = c.searcher.Witnesses(alphabet, start, expressions)
	c.steps = maxSteps - c.searcher.Budget
	return texts, complete
}
