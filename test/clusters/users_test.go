//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/test/support/must"
)

func policySends(t *testing.T) {
	f := need(t)
	s := newShop(t, f, "policy")
	for _, c := range f.clusters {
		s.open(c, "checkout", 1)
	}
	s.answered("checkout", own())
	s.policy(f.cluster("asia-east"), "eu-central")
	s.answered("checkout", map[string]string{"us-west": "eu-central", "eu-central": "eu-central", "asia-east": "eu-central"})
	policies := f.cluster("asia-east").dynamic.Resource(federatorResource("resolutionpolicies")).Namespace(s.namespace)
	must.OK(t, policies.Delete(t.Context(), "only", metav1.DeleteOptions{}))
	s.answered("checkout", own())
}

// own is what answered expects while every cluster has pods of its own.
func own() map[string]string {
	return map[string]string{"us-west": "us-west", "eu-central": "eu-central", "asia-east": "asia-east"}
}

func federatorResource(name string) schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: "federator.dev", Version: "v1alpha1", Resource: name}
}

// policy has users of a cluster let one region serve checkout, and waits until that is in
// force.
func (s *shop) policy(c *cluster, region string) {
	s.Helper()
	s.apply(c, fmt.Sprintf(`{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {name: only}, spec: {service: checkout, failoverRegions: [%s]}}`, region))
	s.until(c, "the policy to be in force", func(ctx context.Context) error {
		return s.holds(ctx, c, "resolutionpolicies", "only", "Ready")
	})
}

// drill has users of a cluster take checkout away from a region for a moment, waits until
// it is over, and returns how it ended, and why.
func (s *shop) drill(c *cluster, name, region string) (outcome, detail string) {
	s.Helper()
	s.practice(c, name, region, "1s")
	s.until(c, "the drill to be over", func(ctx context.Context) error {
		now, err := c.dynamic.Resource(federatorResource("drills")).Namespace(s.namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if phase, _, err := unstructured.NestedString(now.Object, "status", "phase"); err != nil || phase != "Over" {
			return fmt.Errorf("found %v, %v", now.Object["status"], err)
		}
		// Its region writes how it ended a moment after that.
		if outcome, _, err = unstructured.NestedString(now.Object, "status", "outcome"); err == nil && outcome == "" {
			err = errors.New("found no outcome yet")
		}
		detail, _, _ = unstructured.NestedString(now.Object, "status", "detail")
		return err
	})
	return outcome, detail
}

// lasting has users of a cluster take checkout away from a region for an hour, waits until
// that is so, and returns the name of the drill.
func (s *shop) lasting(c *cluster, region string) string {
	s.Helper()
	const name = "long"
	s.practice(c, name, region, "1h")
	s.until(c, "the drill to hold", func(ctx context.Context) error {
		now, err := c.dynamic.Resource(federatorResource("drills")).Namespace(s.namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if phase, _, _ := unstructured.NestedString(now.Object, "status", "phase"); phase != "Hold" {
			return fmt.Errorf("found %v", now.Object["status"])
		}
		return nil
	})
	return name
}

// practice has users of a cluster write a drill that takes checkout away from a region.
func (s *shop) practice(c *cluster, name, region, hold string) {
	s.Helper()
	s.apply(c, fmt.Sprintf(`{apiVersion: federator.dev/v1alpha1, kind: Drill, metadata: {name: %s},
		spec: {requestedAt: %q, service: checkout, scope: {region: %s}, shape: {hold: %s}, reason: a test}}`,
		name, time.Now().UTC().Format(time.RFC3339), region, hold))
}

// holds returns an error unless a condition of an object of ours is true.
func (s *shop) holds(ctx context.Context, c *cluster, resource, name, condition string) error {
	now, err := c.dynamic.Resource(federatorResource(resource)).Namespace(s.namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	all, _, err := unstructured.NestedSlice(now.Object, "status", "conditions")
	for _, one := range all {
		if one, isMap := one.(map[string]any); isMap && one["type"] == condition && one["status"] == "True" {
			return nil
		}
	}
	return fmt.Errorf("expected the condition %s of %s, found %v, %v", condition, name, now.Object["status"], err)
}

// apply applies an object, given as YAML, in the namespace of the test.
func (s *shop) apply(c *cluster, text string) {
	s.Helper()
	o := &unstructured.Unstructured{}
	must.OK(s.T, yaml.Unmarshal([]byte(text), &o.Object))
	o.SetNamespace(s.namespace)
	must.OK(s.T, c.apply(s.Context(), []*unstructured.Unstructured{o}))
}

func drillMoves(t *testing.T) {
	f := need(t)
	s := newShop(t, f, "drill")
	for _, c := range f.clusters {
		s.open(c, "checkout", 1)
	}
	s.answered("checkout", own())
	// Until its object goes: how soon kube-proxy does as it is told is not for this to say.
	west := f.cluster("us-west")
	long := s.lasting(west, "eu-central")
	s.callersMove("checkout", f.cluster("eu-central"))
	drills := west.dynamic.Resource(federatorResource("drills")).Namespace(s.namespace)
	must.OK(t, drills.Delete(t.Context(), long, metav1.DeleteOptions{}))
	s.answered("checkout", own())

	if outcome, detail := s.drill(west, "brief", "asia-east"); outcome != "succeeded" {
		t.Fatalf("expected a drill that runs to its end, found %s: %s", outcome, detail)
	}
	s.answered("checkout", own())
}

// callersMove waits until the callers of a cluster are answered by others.
func (s *shop) callersMove(service string, from *cluster) {
	s.Helper()
	url := "http://" + s.address(from, service)
	eventually(s.T, time.Minute, "callers of "+from.name+" to move", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		found, err := from.fetch(ctx, url)
		if err == nil && strings.HasPrefix(found, service+"-"+from.name+"-") {
			err = fmt.Errorf("found %s", found)
		}
		return err
	})
}
