package kubefeed

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/federator/federator/ingress/compile"
)

// Set handles an object as if an informer had delivered it.
func (f *Feed) Set(k Kind, object *unstructured.Unstructured) { f.set(k, nil, object) }

// NewUnconnected returns a feed without informers.
func NewUnconnected(c Config) *Feed {
	c.Admit = func(c Change) { c.Apply() }
	c.Changed = func(compile.Key) {}
	return &Feed{Config: c, applied: map[compile.Key]generation{}}
}
