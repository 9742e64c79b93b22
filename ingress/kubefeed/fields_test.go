package kubefeed_test

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/kubefeed"
	"github.com/federator/federator/test/support/crdfields"
	"github.com/federator/federator/test/support/gatewaycluster"
)

type fixture struct {
	Kind, Namespace, Name string
	Spec                  any
}

func (f fixture) key() compile.Key {
	key := compile.Key{Kind: traffic.Kind(f.Kind), Name: traffic.Name{Namespace: cmp.Or(f.Namespace, "shop"), Name: f.Name}}
	if key.Kind == compile.GatewayClass {
		key.Namespace = ""
	}
	return key
}

// cluster has the objects of testdata/everyfield.yaml, and all that they refer to.
type cluster struct {
	fixtures []fixture
	store    *compile.Store
	feed     *kubefeed.Feed
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{store: compile.New(compile.Config{Cluster: "west"})}
	text, err := os.ReadFile("testdata/everyfield.yaml")
	if err == nil {
		err = yaml.Unmarshal(text, &c.fixtures)
	}
	if err != nil {
		t.Fatal(err)
	}
	source := c.store.Cluster()
	c.feed = kubefeed.NewUnconnected(kubefeed.Config{Source: source, Log: slog.New(slog.DiscardHandler)})
	pair := gatewaycluster.New(t).KeyPair()
	source.SetNamespace("shop", map[string]string{"team": "a"})
	source.SetSecret(traffic.Name{Namespace: "shop", Name: "tls"}, &compile.Secret{Type: "kubernetes.io/tls", Data: pair})
	source.SetConfigMap(traffic.Name{Namespace: "shop", Name: "ca"}, new(string(pair["tls.crt"])))
	source.SetDeployment(traffic.Name{Namespace: "shop", Name: "edge"}, &compile.Deployment{})
	for _, namespace := range []string{"shop", "other-team"} {
		source.SetService(traffic.Name{Namespace: namespace, Name: "web"}, &compile.Service{Ports: []traffic.Port{{Number: 80, Name: "http"}}})
	}
	for _, f := range c.fixtures {
		c.set(f, f.Spec)
	}
	source.SetReady()
	return c
}

func (c *cluster) set(f fixture, spec any) {
	object := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	object.SetNamespace(f.key().Namespace)
	object.SetName(f.Name)
	object.SetGeneration(1)
	kinds := kubefeed.AllKinds()
	c.feed.Set(kinds[slices.IndexFunc(kinds, func(k kubefeed.Kind) bool { return k.Name == f.key().Kind })], object)
}

// outcome is what the Envoys get, and the messages of all conditions that are not true.
type outcome struct {
	gateways []*ingress.Gateway
	refusals []string
}

func (c *cluster) outcome() outcome {
	o := outcome{gateways: c.store.Gateways()}
	var collect func(any)
	collect = func(value any) {
		switch value := value.(type) {
		case []any:
			for _, entry := range value {
				collect(entry)
			}
		case map[string]any:
			if status, ok := value["status"].(string); ok && status != string(metav1.ConditionTrue) {
				o.refusals = append(o.refusals, value["message"].(string))
			}
			for _, child := range value {
				collect(child)
			}
		}
	}
	for _, f := range c.fixtures {
		var status any
		text, _ := json.Marshal(c.store.Cluster().Status(f.key()))
		_ = json.Unmarshal(text, &status)
		collect(status)
	}
	return o
}

// notCompiled matches the fields that rightly change nothing here.
var notCompiled = regexp.MustCompile(`^(` + strings.Join([]string{
	// The ingress controller applies these. See the tests of package provisioner.
	`GatewayClass\.parametersRef\.name(space)?`,
	`Gateway\.infrastructure\.(labels|annotations|parametersRef\.name)`,
	// These only describe.
	`GatewayClass\.description`,
	`(TLS|TCP)Route\.rules\[\]\.name`,
}, "|") + `)$`)

// unsupported matches a message that says that a setting is not supported, as opposed to incomplete.
var unsupported = regexp.MustCompile(`not support|ignored|requires type|requires the field`)

// TestEveryField sets each field of the Gateway API, and in each object a field that does not exist yet. Each must change
// what the Envoys get, or make a condition false.
func TestEveryField(t *testing.T) {
	schemas, c := crdfields.GatewayAPI(t), newCluster(t)
	valid := c.outcome()
	if len(valid.refusals) > 0 || len(valid.gateways) != 1 {
		t.Fatalf("the fixtures are not valid: %q", valid.refusals)
	}
	if len(c.fixtures) != len(kubefeed.AllKinds())-1 { // EdgePolicy is not of the Gateway API
		t.Error("a kind has no fixture")
	}
	for _, f := range c.fixtures {
		fields := schemas[f.Kind].Fields()
		if len(fields) < 2 {
			t.Errorf("the Gateway API has no schema for %s", f.Kind)
		}
		for _, field := range fields {
			if name := f.Kind + "." + field.String(); !notCompiled.MatchString(name) {
				if why := c.whyIgnored(f, field, valid); why != "" {
					t.Errorf("%s: %s", name, why)
				}
			}
		}
		c.set(f, f.Spec)
	}
}

// whyIgnored returns "" if a field has an effect or is reported. Some of its values may equal the fixture's, or its default.
func (c *cluster) whyIgnored(f fixture, field crdfields.Field, valid outcome) string {
	hasParent := field.Depth(f.Spec) >= len(field.Path)-1
	noticed := false
	for _, value := range field.Values() {
		c.set(f, field.Set(f.Spec, value))
		got := c.outcome()
		changed := !reflect.DeepEqual(got.gateways, valid.gateways)
		switch {
		case (field.IsFuture() || value == "Future") && len(got.refusals) == 0:
			return "something that this release cannot know leaves all conditions true"
		case field.IsFuture() && hasParent && !changed:
			return "the object is served as if it lacked the field"
		case !hasParent && !slices.ContainsFunc(got.refusals, unsupported.MatchString):
			return "no condition says that it is unsupported, so add its parent to the fixtures; found " + strings.Join(got.refusals, "; ")
		}
		noticed = noticed || changed || len(got.refusals) > 0
	}
	if !noticed {
		return "it has no effect, and all conditions are true"
	}
	return ""
}
