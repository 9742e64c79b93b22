package objectsync

import (
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/test/support/kindtest"
)

func TestANewPolicyKindIsSyncedOnceEveryReplicaSupportsIt(t *testing.T) {
	const kind = string(kindtest.Kind)
	kindtest.Declare(t, 99)
	scenario(t, conditions{maxProtocol: raftprotocol.Traffic}, func(h *harness) {
		h.apply(kind, "shop/good", `{targetRefs: [{kind: Service, name: checkout}], seconds: 5}`)
		h.settle()
		h.expectEvents()
		h.expectStatus(kind, "shop/good", "Accepted=False Pending: this requires protocol 99")

		h.inject(conditions{})
		h.settle()
		h.expectEvents("put cachepolicy shop/good")
		h.apply(kind, "shop/lost", `{targetRefs: [{kind: Service, name: missing}], seconds: 5}`)
		h.apply(kind, "shop/invalid", `{targetRefs: [{kind: Service, name: checkout}], seconds: 0}`)
		h.apply(kind, "shop/misspelled", `{targetRefs: [{kind: Service, name: checkout}], seconds: 5, minutes: 1}`)
		h.settle()
		h.expectEvents("put cachepolicy shop/lost")
		h.expectStatus(kind, "shop/good", "Accepted=True")
		h.expectStatus(kind, "shop/lost", "Accepted=False TargetNotFound")
		h.expectStatus(kind, "shop/invalid", "Accepted=False UnsupportedValue", "expected at least 1")
		h.expectStatus(kind, "shop/misspelled", "Accepted=False UnsupportedValue", "minutes")

		h.remove(kind, "shop/good")
		h.settle()
		h.expectEvents("delete cachepolicy shop/good")
	})
}
