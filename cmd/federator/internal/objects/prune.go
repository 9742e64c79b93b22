package objects

import (
	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
)

// pruneFlags select the stored objects that apply deletes if its files lack them.
type pruneFlags struct {
	kinds         []string
	allNamespaces bool
}

func (p *pruneFlags) register(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&p.kinds, "prune", nil, "delete the stored objects of these `kinds` that are not in the files")
	cmd.Flags().BoolVarP(&p.allNamespaces, "all-namespaces", "A", false, "with --prune, delete such objects in every namespace")
	usage.Exclusive(cmd, "prune", "skip-other-kinds") // a skipped object would count as missing
	usage.Exclusive(cmd, "all-namespaces", "namespace")
}

// applyMethod returns the method that applies the files, and adds the scope of --prune to the request.
func (c commands) applyMethod(p pruneFlags, files fileFlags, request *kindspb.ChangeRequest) (changeMethod, error) {
	switch {
	case len(p.kinds) == 0 && p.allNamespaces:
		return nil, usage.Errorf("--all-namespaces requires --prune")
	case len(request.GetClusters()) > 0:
		return kindspb.ObjectsClient.ApplyInClusters, nil
	case len(p.kinds) == 0:
		return kindspb.ObjectsClient.Apply, nil
	}
	request.Prune = &kindspb.Prune{Namespace: files.namespace, AllNamespaces: p.allNamespaces, Cluster: files.cluster}
	for _, word := range p.kinds {
		k, err := c.kinds.Lookup(word)
		if err != nil {
			return nil, usage.Errorf("--prune: %w", err)
		}
		request.Prune.Kinds = append(request.Prune.Kinds, k.Name)
	}
	return kindspb.ObjectsClient.ApplyAndPrune, nil
}
