package intents

import (
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/kube/api/v1alpha1"
)

// The informer holds version 5 when a write returns the version in written. want is the version that the cache finally shows.
func TestMutationCacheOverlaysInformerUntilSuperseded(t *testing.T) {
	type drills = *mutationCache[*v1alpha1.Drill]
	at := func(version string) *v1alpha1.Drill {
		return &v1alpha1.Drill{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "a", ResourceVersion: version}}
	}
	for name, test := range map[string]struct {
		written string
		then    func(drills)
		want    string
	}{
		"the informer lags":             {"6", func(drills) {}, "6"},
		"the informer has a newer one":  {"6", func(c drills) { _ = c.informer.GetStore().Update(at("10")) }, "10"},
		"the object is deleted":         {"6", func(c drills) { _ = c.informer.GetStore().Delete(at("6")) }, ""},
		"the informer never shows it":   {"6", func(drills) { time.Sleep(mutationTTL + time.Second) }, "5"},
		"the store may be restored":     {"6", drills.forget, "5"},
		"the version is not an integer": {"opaque", func(drills) {}, "5"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newMutationCache[*v1alpha1.Drill](cache.NewSharedIndexInformer(&cache.ListWatch{}, &v1alpha1.Drill{}, 0, nil))
			if err := c.informer.GetStore().Add(at("5")); err != nil {
				t.Fatal(err)
			}
			c.wrote(at(test.written))
			test.then(c)
			got := ""
			for _, o := range c.objects() {
				got += o.ResourceVersion
			}
			if got != test.want {
				t.Errorf("%s: expected version %q, found %q", name, test.want, got)
			}
		})
	}
}
