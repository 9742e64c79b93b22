package xdsserver

import (
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	declared "github.com/federator/federator/kinds"
	policies "github.com/federator/federator/kinds/policykinds"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// settingPlace is a document in which all settings of its kind are tried, one at a time.
type settingPlace struct {
	name, kind string
	// object is its NAMESPACE/NAME, if that is not n/s00000.
	object string
	fields reflect.Type
	spec   string
	// others are the documents around it.
	others string
	// refuses matches the settings whose samples may be errors. Any other error is a wrong sample.
	refuses string
	// skips matches the settings that are tried at another place.
	skips string
	// prepare adds what the settings need in order to matter.
	prepare func(*replica)
}

func settingDocument(kind, object, spec string) string {
	namespace, name, _ := strings.Cut(object, "/")
	const format = "---\n{apiVersion: %s, kind: %s, metadata: {name: %s, namespace: %q}, spec: %s}\n"
	return strings.Replace(fmt.Sprintf(format, builtin.Kinds().Named(kind).APIVersion, kind, name, namespace, spec), `, namespace: ""}`, "}", 1)
}

func settingPlaces() []settingPlace {
	const (
		redirect   = `{type: RequestRedirect, requestRedirect: {hostname: example.org}}`
		rewrite    = `{type: URLRewrite, urlRewrite: {hostname: example.org, path: {type: ReplaceFullPath, replaceFullPath: /x}}}`
		references = `(parentRefs|backendRefs?|targetRefs|from|to)\.(group|kind)$`
		// These are invalid values, and the filters that federator refuses.
		inRoutes = references + `|^parentRefs.namespace|filters.type|(Redirect|Rewrite).path.type|externalAuth|extensionRef`
		onRoutes = references + `|preferLocalCluster|errorFailover|objective|caller|scope|failClosed`
	)
	route := func(rule string) string {
		return `{parentRefs: [{group: "", kind: Service, name: s00000}], rules: [{name: first, ` + rule + `}]}`
	}
	routeWith := func(rule string) string { return settingDocument("HTTPRoute", "n/s00000", route(rule)) }
	policyOn := func(target string) string {
		return `{targetRefs: [{` + target + `, name: s00000}], circuitBreaker: {maxRequests: 9}}`
	}
	namedRule := func(kind string) string { // gives the name of a rule a meaning
		return settingDocument("TrafficPolicy", "n/p", `{targetRefs: [{kind: `+kind+`, name: s00000, sectionName: first}], fault: {duration: 1h, abort: {httpStatus: 500, percentage: 1}}}`)
	}
	httpRoute := func(name, rule, refuses string) settingPlace {
		return settingPlace{
			name: name, kind: "HTTPRoute", fields: reflect.TypeFor[gateway.HTTPRouteSpec](), spec: route(rule), others: namedRule("HTTPRoute"),
			refuses: inRoutes + `|^rules.filters.requestRedirect` + refuses,
		}
	}
	grpcRoute := func(name, rule string) settingPlace {
		return settingPlace{name: name, kind: "GRPCRoute", fields: reflect.TypeFor[gateway.GRPCRouteSpec](), spec: route(rule), others: namedRule("GRPCRoute"), refuses: inRoutes}
	}
	policy := func(name, target, others, refuses string) settingPlace {
		return settingPlace{name: name, kind: "TrafficPolicy", fields: reflect.TypeFor[traffic.Policy](), spec: policyOn(target), others: others, refuses: refuses, prepare: withTwoClusters}
	}
	redirecting := httpRoute("a rule that redirects", `filters: [`+redirect+`]`, `|^rules.backendRefs|requestMirror|urlRewrite`)
	bare := redirecting
	bare.name, bare.spec = "a rule without backends", route(``)
	bare.refuses = inRoutes
	const strict = `{mtls: {mode: Strict}}`
	exemption := settingDocument("NamespacePolicy", "n/p", `{mtls: {exempt: [{service: s00000}]}}`)
	final := reflect.TypeFor[struct {
		Final bool `json:"final"`
	}]()
	return []settingPlace{
		httpRoute("one backend", `backendRefs: [{name: s00001}]`, ``),
		httpRoute("two backends and a match", `matches: [{path: {value: /a}}], backendRefs: [{name: s00001}, {name: s00002}]`, ``),
		httpRoute("a backend that redirects", `backendRefs: [{name: s00001, filters: [`+redirect+`]}]`, `|backendRefs.filters.(requestMirror|urlRewrite|requestRedirect)`),
		httpRoute("a backend that rewrites", `backendRefs: [{name: s00001, filters: [`+rewrite+`]}]`, `|backendRefs.filters.(urlRewrite|requestRedirect)`),
		redirecting, bare,
		grpcRoute("one backend", `backendRefs: [{name: s00001}]`),
		grpcRoute("two backends", `backendRefs: [{name: s00001}, {name: s00002}]`),
		{
			name: "a namespace", kind: "ReferenceGrant", object: "other/g", fields: reflect.TypeFor[gateway.ReferenceGrantSpec](), refuses: references,
			spec:   `{from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: "n"}], to: [{group: "", kind: Service}]}`,
			others: routeWith(`backendRefs: [{name: web, namespace: other}]`),
		},
		policy("a service", `kind: Service`, ``, references+`|sectionName`),
		policy("a service with a route", `kind: ServiceImport`, routeWith(`backendRefs: [{name: s00000}, {name: s00002}]`), references+`|sectionName`),
		policy("a route", `kind: HTTPRoute`, routeWith(`backendRefs: [{name: s00001}]`), onRoutes),
		policy("a rule", `kind: HTTPRoute, sectionName: first`, routeWith(`matches: [{path: {value: /a}}], backendRefs: [{name: s00001}, {name: s00002}]`), onRoutes),
		policy("a route that redirects", `kind: HTTPRoute`, routeWith(`filters: [`+redirect+`]`), onRoutes),
		policy("a route with timeouts and retries", `kind: HTTPRoute`,
			routeWith(`timeouts: {request: 9s, backendRequest: 1s}, retry: {attempts: 2, codes: [500], backoff: 1ms}, backendRefs: [{name: s00001}]`), onRoutes),
		{name: "a namespace", kind: "TelemetryPolicy", fields: reflect.TypeFor[traffic.Telemetry](), spec: `{accessLog: {}}`, refuses: references},
		{
			name: "a service", kind: "AccessPolicy", fields: reflect.TypeFor[access.Policy](), spec: `{deny: [{callers: [a/*], paths: [/a]}]}`, refuses: references,
			prepare: func(r *replica) { r.require("n/s00000", "{}") },
		},
		{
			name: "all services", kind: "FederationPolicy", object: "/all", fields: reflect.TypeFor[defaults.Federation](), skips: `^final$`,
			spec:    `{mtls: {mode: Strict}, access: {deny: [{callers: [a/*], paths: [/a]}]}}`,
			refuses: `^mtls.(mode|exempt.service)$|^access.targetRefs`,
			prepare: withTwoClusters,
		},
		{name: "a namespace", kind: "NamespacePolicy", fields: reflect.TypeFor[defaults.Namespace](), spec: strict, skips: `^final$`},
		{name: "an exemption", kind: "FederationPolicy", object: "/all", fields: final, spec: strict, others: exemption},
		{name: "an exemption", kind: "NamespacePolicy", fields: final, spec: strict, others: exemption},
		{name: "a service", kind: "MTLSPolicy", fields: reflect.TypeFor[policies.MTLS](), spec: `{}`},
		{
			name: "a service", kind: "ResolutionPolicy", fields: reflect.TypeFor[catalog.Policy](), spec: `{regionOrder: [east]}`,
			refuses: `^failback.manual$`, prepare: withThreeRegions,
		},
	}
}

// labels are the settings that only name something in messages.
var labels = regexp.MustCompile(`^(access\.)?(allow|deny)\.name$`)

// TestEverySettingHasAnEffect gives each field of each route and policy two values, at every place where it can
// stand. For Envoy and for gRPC, the configuration must then differ, or a message must name the field.
func TestEverySettingHasAnEffect(t *testing.T) {
	for _, place := range settingPlaces() {
		t.Run(place.kind+" on "+place.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				if errs := place.try(t, parseYAML[mapping](place.spec)).errors; len(errs) > 0 {
					t.Fatal(errs)
				}
				for _, s := range settingsOf(place.fields) {
					if err := place.check(t, s); err != nil {
						t.Errorf("%s: %v", s, err)
					}
				}
			})
		})
	}
}

func (p settingPlace) check(t *testing.T, s setting) error {
	if p.skips != "" && regexp.MustCompile(p.skips).MatchString(s.String()) {
		return nil
	}
	values, ok := s.values()
	if !ok {
		return fmt.Errorf("add two values of %s to the samples", s[len(s)-1].key())
	}
	a, b := p.try(t, s.with(p.spec, values[0])), p.try(t, s.with(p.spec, values[1]))
	if errs := slices.Concat(a.errors, b.errors); len(errs) > 0 {
		if p.refuses == "" || !regexp.MustCompile(p.refuses).MatchString(s.String()) {
			return fmt.Errorf("the samples are not valid: %q", errs)
		}
		return nil
	}
	var deaf []string
	for _, client := range []string{"Envoy", "gRPC"} {
		if a.config[client] == b.config[client] && !b.explains(s, client) && !labels.MatchString(s.String()) {
			deaf = append(deaf, client)
		}
	}
	if len(deaf) > 0 {
		return fmt.Errorf("%v and %v are the same for %s, and no warning says so", values[0], values[1], strings.Join(deaf, " and "))
	}
	return nil
}

// outcome is all that becomes of a document.
type outcome struct {
	errors, warnings []string
	// config has the resources of the clients and servers of Envoy and of gRPC, and what replicas decide for both.
	config map[string]string
}

var (
	listIndex = regexp.MustCompile(`\[\d+\]`)
	// limitation matches a warning that concerns only the clients that it names.
	limitation = regexp.MustCompile(`clients do not (support|see)`)
	wordBreak  = regexp.MustCompile(`[^.\w]+`)
)

// explains reports whether a warning names a setting or one of the structs around it, for a kind of client.
func (o outcome) explains(s setting, client string) bool {
	for _, warning := range o.warnings {
		if limitation.MatchString(warning) && !strings.Contains(warning, ": "+client+" clients") {
			continue
		}
		if s[0].name == "targetRefs" && strings.HasPrefix(warning, "not in effect: ") {
			return true
		}
		for _, word := range wordBreak.Split(listIndex.ReplaceAllString(warning, ""), -1) {
			field := strings.TrimPrefix(word, "spec.")
			if strings.HasSuffix(warning, "so the call fails") && field != "rules.filters" { // whichever backend it was meant for
				field = strings.TrimSuffix(field, ".filters")
			}
			if field != "rules" && strings.HasPrefix(s.String()+".", field+".") {
				return true
			}
		}
	}
	return false
}

// try applies the place's documents to a new replica, as "federator apply" does.
func (p settingPlace) try(t *testing.T, spec mapping) (o outcome) {
	object := p.object
	if object == "" {
		object = "n/s00000"
	}
	l := &declared.Loader{Kinds: builtin.Kinds()}
	noFiles := func(string) ([]byte, error) { return nil, fs.ErrNotExist }
	l.Load("document", []byte(settingDocument(p.kind, object, ir.AsJSON(spec))), noFiles)
	for _, warning := range l.Warnings {
		o.warnings = append(o.warnings, warning.Reason)
	}
	l.Load("others", []byte(p.others), noFiles)
	for _, problem := range l.Errors {
		o.errors = append(o.errors, problem.Reason)
	}
	if len(o.errors) > 0 {
		return o
	}
	r := settingsReplica(t)
	if p.prepare != nil {
		p.prepare(r)
	}
	for _, loaded := range l.Objects {
		r.store(loaded)
	}
	r.pass(time.Minute)
	for _, status := range r.Catalog.TrafficStatuses() {
		if string(status.Origin.Kind) == p.kind {
			o.warnings = append(o.warnings, status.Problems()...)
		}
	}
	o.config = r.configurations()
	return o
}

// settingsReplica has the services n/s00000 to n/s00003 and other/web. All have the identity n/server.
func settingsReplica(t *testing.T) *replica {
	r := newReplica(t, 4, 4)
	var records []catalog.Record
	for n := range 4 {
		set := r.set(n)
		set.Identities = []string{"n/server"}
		records = append(records, catalog.Record{Set: set})
	}
	records[0].Set.Ports = append(slices.Clone(records[0].Set.Ports), catalog.Port{Name: "tls", Number: 443, Protocol: catalog.TCP})
	web := r.set(3)
	web.Service = catalog.ServiceName{Namespace: "other", Name: "web"}
	r.apply(catalog.Delta{Upserts: append(records, catalog.Record{Set: web})})
	return r
}

// endpointsElsewhere returns the endpoints of service 0 for another cluster. Only the first one is healthy.
func (r *replica) endpointsElsewhere(cluster string, network byte) *catalog.EndpointSet {
	set := r.set(0)
	set.Cluster, set.Endpoints = cluster, slices.Clone(set.Endpoints)
	for i := range set.Endpoints {
		set.Endpoints[i].Address = netip.AddrFrom4([4]byte{10, network, 0, byte(i)})
		if i > 0 {
			set.Endpoints[i].Health = catalog.Unhealthy
		}
	}
	return set
}

func withTwoClusters(r *replica) {
	r.apply(catalog.Delta{Upserts: []catalog.Record{{Cluster: &catalog.Cluster{Name: "d"}}, {Set: r.endpointsElsewhere("d", 9)}}})
}

// withThreeRegions adds the regions east and west, and makes most of the local endpoints unhealthy.
func withThreeRegions(r *replica) {
	for i, region := range []string{"east", "west"} {
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: region}}, {Set: r.endpointsElsewhere(region, byte(8+i))}}
		if err := r.Catalog.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
			r.t.Fatal(err)
		}
	}
	r.Catalog.SetReachability(catalog.Reachability{RTT: map[string]time.Duration{"east": 10 * time.Millisecond, "west": 50 * time.Millisecond}}, time.Now())
	r.put(catalog.Record{Set: r.endpointsElsewhere("c", 0)})
}

// store writes an object as the operator's server does.
func (r *replica) store(o declared.Object) {
	spec := o.Spec
	if o.Kind.Name == "MTLSPolicy" { // which is stored with the numbers of its ports
		spec = regexp.MustCompile(`"(\d+)"([\],}])`).ReplaceAll(spec, []byte("$1$2"))
	}
	r.put(catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: o.Kind.StoredAs, Name: o.Name}, Spec: spec,
		Version: catalog.ObjectVersion{Generation: r.Catalog.Version("r").Seq, Region: "r", HLC: time.Now().UnixNano()},
	}})
}

// serverConn is the connection of a server of service 0.
type serverConn struct{ conn }

func (serverConn) Peer() (identity.ID, bool) {
	return identity.WorkloadID(trustDomain, "n", "server"), true
}

// configurations returns all that Envoy and gRPC get for service 0, as its clients and as its servers.
func (r *replica) configurations() map[string]string {
	const server = ir.ServerPrefix + "10.0.0.2:80"
	const envoy = `{"listen":"127.0.0.1:1","serve":{"10.0.0.2:80":"127.0.0.1:2"},"secrets":"/s","internalListeners":true,"services":["n/s00000"]}`
	decisions := r.decisions()
	return map[string]string{
		"Envoy": decisions + r.resources(true, request{node: envoyNode(envoy), url: translate.CDS.URL()}, watch(translate.LDS)),
		"gRPC":  decisions + r.resources(false, request{node: &corev3.Node{UserAgentName: "gRPC Go"}, url: translate.LDS.URL(), names: []string{plainCluster, server}}),
	}
}

// decisions returns the settings that replicas apply themselves, when errors, recoveries or drills occur.
func (r *replica) decisions() string {
	in := r.service0().Input
	policy, _ := in.Conditions.Policy(in.Service.Name)
	decisions := ir.AsJSON([]any{
		policy.Ramp, policy.Safety, policy.Failback, policy.OutsideTraffic, policy.SkipsProbes(), policy.TestRequest, policy.Inherit,
		policy.ClosesConnections(), policy.IgnoredNetworks(),
		in.Service.Traffic.ServiceObjective(),
	})
	if policy.Capacity != nil {
		decisions += ir.AsJSON(policy.Capacity.Load)
	}
	if failover := in.Service.Traffic.ServicePolicy().ErrorFailover; failover != nil {
		decisions += fmt.Sprint(failover.Rule())
	}
	return decisions
}

var routesReference = regexp.MustCompile(`"route_config_name":\s*"([^"]+)"`)

// resources plays a client that subscribes to all that its resources refer to, and returns them.
func (r *replica) resources(isEnvoy bool, hello ...request) string {
	c, err := r.admit(serverConn{}, isEnvoy)
	if err != nil {
		r.t.Fatal(err)
	}
	defer c.close()
	asked := map[translate.Kind][]string{}
	for requests := hello; len(requests) > 0; {
		for _, one := range requests {
			if _, err := c.handle(one); err != nil {
				r.t.Fatal(err)
			}
		}
		responses, err := c.due()
		if err != nil {
			r.t.Fatal(err)
		}
		requests = nil
		wanted := map[translate.Kind][]string{}
		for _, response := range responses {
			requests = append(requests, ack(c, response.kind))
			for _, one := range response.resources {
				switch response.kind {
				case translate.LDS:
					for _, found := range routesReference.FindAllSubmatch(translate.EnvoyJSON(one.Body), -1) {
						wanted[translate.RDS] = append(wanted[translate.RDS], string(found[1]))
					}
					if !isEnvoy {
						wanted[translate.CDS] = append(wanted[translate.CDS], one.Clusters...)
					}
				case translate.CDS:
					wanted[translate.EDS] = append(wanted[translate.EDS], ir.BaseName(one.Name))
				}
			}
		}
		for k, names := range wanted {
			asked[k] = append(asked[k], names...)
			requests = append(requests, watch(k, asked[k]...))
		}
	}
	var all strings.Builder
	for _, k := range []translate.Kind{translate.LDS, translate.RDS, translate.CDS, translate.EDS} {
		held := c.subscriptions[k].held
		for _, name := range slices.Sorted(maps.Keys(held)) {
			all.Write(held[name].resource.Body.GetValue())
		}
	}
	return all.String()
}
