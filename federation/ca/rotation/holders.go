package rotation

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Kind classifies the holders of certificates by how they learn of new keys.
type Kind string

const (
	// Workloads get a new bundle only with their next certificate.
	Workloads Kind = "workloads"
	// Pods get their bundle from the kubelet, and operators and replicas fetch the trust list.
	Pods      Kind = "pods"
	Operators Kind = "operators"
	Replicas  Kind = "replicas"
	// Kubelets stands for the time that kubelets and their pods take to read a new bundle.
	Kubelets Kind = "kubelets"
	// OldPins are workloads that were started with the pin of a tainted root.
	OldPins Kind = "workloads with an old pin"
	// Partners have fetched the bundle from the bundle endpoint. They are anonymous.
	Partners Kind = "partners"
)

// Holder represents all clients of one kind that received a certificate with one chain. They send no
// acknowledgements, so a rotation waits until their certificates have expired.
type Holder struct {
	Kind  Kind `json:"kind"`
	Chain      // their CA and root; the zero value means unknown, and counts as every chain
	// Sequence is that of the trust list that they were given, for the kinds that keep it.
	Sequence uint64    `json:"sequence,omitempty"`
	Until    time.Time `json:"until"`
	// Names are up to maxNames of the clients, sorted, for display.
	Names []string `json:"names,omitempty"`
}

// Holders is a set with one entry for each kind, chain and sequence. Sets can be merged in any order.
type Holders []Holder

const (
	maxHolders = 128
	maxNames   = 16
)

// With merges the holders with others, and drops the expired ones.
func (hs Holders) With(now time.Time, others ...Holder) (merged Holders) {
	for _, h := range slices.Concat(hs, others) {
		if !h.Until.After(now) {
			continue
		}
		if h.Kind == Partners { // all partners share one entry, which is exempt from the limit
			h.Chain, h.Sequence = Chain{}, 0
		}
		i := slices.IndexFunc(merged, h.same)
		// If the set is full, use the entry with an unknown chain and the oldest list, so that rotations still wait for the holder.
		if i < 0 && len(merged) >= maxHolders && h.Kind != Partners {
			h.Kind, h.Chain, h.Sequence = Workloads, Chain{}, 0
			i = slices.IndexFunc(merged, h.same)
		}
		if i < 0 {
			i = len(merged)
			merged = append(merged, h)
		}
		names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(merged[i].Names, h.Names))))
		merged[i].Names = names[:min(len(names), maxNames)]
		if h.Until.After(merged[i].Until) {
			merged[i].Until = h.Until
		}
	}
	return merged
}

// Cover reports whether merging h would leave the set unchanged.
func (hs Holders) Cover(h Holder) bool {
	return slices.ContainsFunc(hs, func(known Holder) bool {
		return known.same(h) && !known.Until.Before(h.Until) && !slices.ContainsFunc(h.Names, known.wouldAdd)
	})
}

func (h Holder) wouldAdd(name string) bool {
	at, found := slices.BinarySearch(h.Names, name)
	return !found && at < maxNames
}

func (h Holder) same(o Holder) bool {
	return h.Kind == o.Kind && h.Chain == o.Chain && h.Sequence == o.Sequence
}

// KeepsList reports whether clients of this kind keep using the trust list that they were given; see [Holder.Sequence].
func (k Kind) KeepsList() bool {
	return k == Workloads || k == Kubelets
}

// refuses reports whether the holders would reject certificates signed with a key.
func (h Holder) refuses(level Level, k *Key) bool {
	if level == Intermediate { // holders verify only the root
		return false
	}
	return h.Kind.KeepsList() && h.Sequence < k.Listed // their trust list is older than the one that published k
}

// rely reports whether the holders' certificates depend on a key. Kubelets and partners hold only a bundle.
func (h Holder) rely(k *Key) bool {
	hasCertificate := h.Kind != Kubelets && h.Kind != Partners
	chainUnknown := h.Chain == Chain{}
	return hasCertificate && (chainUnknown || h.CA == k.ID || h.Root == k.ID)
}

func (h Holder) String() string {
	switch len(h.Names) {
	case 0:
		return string(h.Kind)
	case maxNames:
		return fmt.Sprintf("%s (%s and maybe more)", h.Kind, strings.Join(h.Names, ", "))
	}
	return fmt.Sprintf("%s (%s)", h.Kind, strings.Join(h.Names, ", "))
}
