package kubecluster

import (
	"context"

	"github.com/federator/federator/source"
)

// ExportsSource returns the source of the cluster's exports. While it runs, the writer of the imports gets its updates too.
func (k *Cluster) ExportsSource() source.Source { return exportsSource{k} }

type exportsSource struct{ cluster *Cluster }

// Run implements [source.Source]. While the API server cannot be read, the writer keeps the last pods.
func (s exportsSource) Run(ctx context.Context, out func(source.Update)) error {
	k := s.cluster
	return k.Exports.Run(ctx, func(u source.Update) {
		out(u)
		if u.SaysServices() {
			k.Writer.SetOwnPods(u.Sets)
			k.podsRead.Store(true)
		}
	})
}
