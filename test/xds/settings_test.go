//go:build e2e

package xds

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// The headings of [expectedSettings].
const (
	endpointSettings = "Connections to endpoints"
	httpSettings     = "The HTTP port"
	tcpSettings      = "Ports of `--forward` and `--serve`"
	serveSettings    = "Ports of `--serve`"
	replicaSettings  = "The connection to the replicas"
)

// settingsWithoutEffect are the timeouts of Envoy's API that need no row in [expectedSettings], with
// the reason. A timeout that a newer API adds fails the test until it is here or there.
var settingsWithoutEffect = map[string]string{
	"access_log_flush_interval":                    "access logs are not written periodically",
	"cleanup_interval":                             "for original-destination clusters",
	"connection_idle_interval":                     "replicas get one stream for each connection",
	"dns_jitter":                                   "few clusters use DNS",
	"dns_refresh_rate":                             "only replicas can have host names",
	"downstream_idle_timeout":                      "not implemented by Envoy",
	"flush_timeout":                                "a route inherits stream_flush_timeout",
	"grpc_timeout_offset":                          "Envoy passes gRPC deadlines on without enforcing them",
	"healthy_edge_interval":                        "defaults to the interval",
	"idle_timeout":                                 "a route inherits stream_idle_timeout",
	"initial_fetch_timeout":                        "the default applies everywhere, as documented for endpoints",
	"initial_jitter":                               "one Envoy checks one program",
	"interval_jitter":                              "one Envoy checks one program",
	"listener_filters_timeout":                     "there are no listener filters",
	"max_ejection_time_jitter":                     "off by default",
	"max_grpc_timeout":                             "Envoy passes gRPC deadlines on without enforcing them",
	"no_traffic_healthy_interval":                  "defaults to no_traffic_interval",
	"per_connection_buffer_high_watermark_timeout": "off by default",
	"per_try_idle_timeout":                         "off by default",
	"poll_interval":                                "off by default; Envoy watches the files of secrets",
	"session_timeout":                              "TLS sessions are not resumed",
	"transport_socket_connect_timeout":             "for ports with TLS only",
	"unhealthy_edge_interval":                      "defaults to unhealthy_interval",
	"upstream_idle_timeout":                        "not implemented by Envoy",
}

// setting is a field of an Envoy resource. value is empty if the field is not set.
type setting struct {
	path, value string
	timeout     bool // the field is a duration
	number      bool // the field is a number, other than a port or the number of a socket option
}

func (s setting) is(name string) bool { return strings.HasSuffix(s.path, "."+name) }

// settingsOf lists the fields of a message and of all messages that are set in it.
func settingsOf(t *testing.T, path string, m proto.Message) (all []setting) {
	if packed, is := m.(*anypb.Any); is {
		inner, err := packed.UnmarshalNew()
		must.OK(t, err)
		return settingsOf(t, path, inner)
	}
	var written map[string]json.RawMessage
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if must.OK(t, err); m.ProtoReflect().Descriptor().ParentFile().Package() == "google.protobuf" {
		return nil
	}
	must.OK(t, json.Unmarshal(text, &written))
	fields := m.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		one := setting{path: path + "." + f.TextName(), value: strings.Trim(string(written[f.TextName()]), `"`)}
		one.timeout = f.Message() != nil && f.Message().Name() == "Duration"
		one.number = json.Unmarshal([]byte(one.value), new(float64)) == nil &&
			!slices.ContainsFunc([]string{"port_value", "status", "header.value", "socket_options.level", "socket_options.name"}, one.is)
		all = append(all, one)
		for _, child := range children(m.ProtoReflect(), f) {
			all = append(all, settingsOf(t, one.path, child.Message().Interface())...)
		}
	}
	return all
}

// children returns the messages in a field.
func children(m protoreflect.Message, f protoreflect.FieldDescriptor) (out []protoreflect.Value) {
	switch {
	case !m.Has(f) || f.Message() == nil || f.IsMap() && f.MapValue().Message() == nil:
	case f.IsMap():
		m.Get(f).Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
			out = append(out, v)
			return true
		})
	case f.IsList():
		for i := range m.Get(f).List().Len() {
			out = append(out, m.Get(f).List().Get(i))
		}
	default:
		out = append(out, m.Get(f))
	}
	return out
}

// generatedResources runs an Envoy with every kind of port, and returns what it accepted.
func generatedResources(t *testing.T) (all []proto.Message) {
	s, listen, forward := newSidecar(t), freeAddress(t), freeAddress(t)
	s.allow("shop/checkout")
	config := envoyConfig(t, s.Bootstrap("shop/checkout"), xdsenvoy.Proxy{
		Listen: listen, Forward: map[netip.AddrPort]string{forward: "checkout.shop"},
		Serve: map[netip.AddrPort]netip.AddrPort{s.endpoint: netip.MustParseAddrPort(s.program.Addr().String())},
	})
	if runtime := asJSON(t, config["layered_runtime"]); !strings.Contains(runtime, `filter_chain_drain_uses_configured_strategy":false`) {
		t.Errorf("expected the bootstrap to turn gradual draining off, found %s", runtime)
	}
	runEnvoy(t, asJSON(t, config), listen)
	awaitSession(t, forward, "")
	var texts []string
	await.Until(t, patience, "Envoy to ask for its routes", func() error {
		for c := range s.Configs("shop/checkout", "") {
			texts = c.GetResources()
		}
		if !strings.Contains(strings.Join(texts, ""), "retry_policy") {
			return errors.New("found none")
		}
		return nil
	})
	for _, text := range texts {
		packed := &anypb.Any{}
		must.OK(t, protojson.Unmarshal([]byte(text), packed))
		m, err := packed.UnmarshalNew()
		must.OK(t, err)
		all = append(all, m)
	}
	for _, text := range config["static_resources"].(bootstrap.Document)["clusters"].([]json.RawMessage) {
		c := &clusterv3.Cluster{}
		must.OK(t, protojson.Unmarshal(text, c))
		all = append(all, c)
	}
	return all
}

// headingsFor returns the tables that describe a resource.
func headingsFor(m proto.Message) []string {
	named, is := m.(interface{ GetName() string })
	_, cluster := m.(*clusterv3.Cluster)
	switch {
	case !is: // endpoints
		return nil
	case named.GetName() == "federator":
		return []string{replicaSettings}
	case named.GetName() == "services":
		return []string{httpSettings}
	case strings.HasPrefix(named.GetName(), "forward/"):
		return []string{tcpSettings}
	case strings.HasPrefix(named.GetName(), "serve") && cluster:
		return []string{serveSettings}
	case strings.HasPrefix(named.GetName(), "serve"):
		return []string{tcpSettings, serveSettings}
	}
	return []string{endpointSettings}
}

func TestEnvoyGetsTheDocumentedSettings(t *testing.T) {
	t.Parallel()
	confirmed := map[[2]string]bool{}
	faults := map[string]bool{}
	for _, m := range generatedResources(t) {
		headings := headingsFor(m)
		for _, s := range settingsOf(t, "", m) {
			listed := headings == nil
			for _, heading := range headings {
				for _, row := range expectedSettings[heading] {
					if !s.is(row.name) {
						continue
					}
					listed = true
					if s.value == row.value || s.value == "" && row.value == "default" {
						confirmed[[2]string{heading, row.name}] = true
					} else if s.value != "" || heading != serveSettings { // those rows apply to one of several listeners
						faults[fmt.Sprintf("%s: %s is documented as %s, found %s", heading, s.path, row.value, s.value)] = true
					}
				}
			}
			harmless := s.value == "" && settingsWithoutEffect[s.path[strings.LastIndex(s.path, ".")+1:]] != ""
			harmless = harmless || strings.Contains(s.path, ".access_log.")      // which changes no traffic
			harmless = harmless || strings.Contains(s.path, ".cel_expr_parsed.") // the constants of an expression are no settings
			if !listed && !harmless && (s.timeout || s.number) {
				faults[fmt.Sprintf("%s: expected a row for %s, whose value is %q", headings[0], s.path, s.value)] = true
			}
		}
	}
	for fault := range faults {
		t.Error(fault)
	}
	for heading, rows := range expectedSettings {
		for _, row := range rows {
			if !confirmed[[2]string{heading, row.name}] {
				t.Errorf("%s: %s is documented as %s, which no resource has", heading, row.name, row.value)
			}
		}
	}
}
