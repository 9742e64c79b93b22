package imports

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

// DNS answers with the IPs that VIPs holds. One ServiceImport goes through a series of states, and its IPs are left out
// whenever they would not lead to the endpoints of the service.
func TestVIPsOmitUnusableAddresses(t *testing.T) {
	v := &VIPs{ips: map[catalog.ServiceName][]netip.Addr{}, pending: map[catalog.ServiceName]struct{}{}, ready: make(chan struct{}, 1)}
	imported := func(change func(*mcsv1beta1.ServiceImport)) *mcsv1beta1.ServiceImport {
		i := &mcsv1beta1.ServiceImport{ObjectMeta: metav1.ObjectMeta{
			Namespace: "shop",
			Name:      "checkout",
			Labels:    map[string]string{LabelImport: "checkout"},
		}}
		i.Spec.Type = mcsv1beta1.ClusterSetIP
		i.Spec.IPs = []string{"10.96.0.7", "fd96::7"}
		change(i)
		return i
	}
	withCondition := func(status metav1.ConditionStatus, reason string) func(*mcsv1beta1.ServiceImport) {
		return func(i *mcsv1beta1.ServiceImport) {
			i.Status.Conditions = []metav1.Condition{{Type: string(mcsv1beta1.ServiceImportConditionReady), Status: status, Reason: reason}}
		}
	}
	for _, c := range []struct {
		name   string
		change func(*mcsv1beta1.ServiceImport)
		want   []string
	}{
		{name: "new", change: func(*mcsv1beta1.ServiceImport) {}, want: []string{"10.96.0.7", "fd96::7"}},
		{name: "ready", change: withCondition(metav1.ConditionTrue, "Ready"), want: []string{"10.96.0.7", "fd96::7"}},
		{
			name:   "its Service is recreated",
			change: withCondition(metav1.ConditionFalse, string(mcsv1beta1.ServiceImportReasonPending)),
			want:   []string{"10.96.0.7", "fd96::7"},
		},
		{name: "its Service is unmanaged", change: withCondition(metav1.ConditionFalse, ReasonNameTaken), want: nil},
		{name: "ready again", change: withCondition(metav1.ConditionTrue, "Ready"), want: []string{"10.96.0.7", "fd96::7"}},
		{
			name:   "no endpoint is of its family",
			change: withCondition(metav1.ConditionFalse, string(mcsv1beta1.ServiceImportReasonIPFamilyNotSupported)),
			want:   nil,
		},
		{
			name:   "another address",
			change: func(i *mcsv1beta1.ServiceImport) { i.Spec.IPs = []string{"10.96.0.8"} },
			want:   []string{"10.96.0.8"},
		},
		{name: "headless", change: func(i *mcsv1beta1.ServiceImport) { i.Spec.Type = mcsv1beta1.Headless }, want: nil},
		{name: "unmanaged import", change: func(i *mcsv1beta1.ServiceImport) { i.Labels = nil }, want: nil},
	} {
		v.put(imported(c.change))
		var got []string
		for _, ip := range v.Lookup(checkout) {
			got = append(got, ip.String())
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}

	// Deleting the import removes its IPs. Take reports the changed service once.
	v.put(imported(func(*mcsv1beta1.ServiceImport) {}))
	v.drop(cache.DeletedFinalStateUnknown{Key: "shop/checkout"})
	<-v.Changed()
	if taken := v.Take(); len(taken) != 1 || taken[0] != checkout {
		t.Errorf("expected a change of shop/checkout, found %v", taken)
	}
	if got := len(v.Lookup(checkout)); got != 0 {
		t.Errorf("IPs after the deletion: got %v, want 0", got)
	}
	if got := len(v.Take()); got != 0 {
		t.Errorf("changes in a second Take: got %v, want 0", got)
	}
}
