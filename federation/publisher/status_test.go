package publisher

import (
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

// The cluster publishes cart and pay. A replica that is not the owner reports what its own file would change if it took over.
func TestSourceProblemsPredictTakeover(t *testing.T) {
	cart, pay := setOf("file", "cart", catalog.Healthy), setOf("file", "pay", catalog.Healthy)
	withNetwork := updateWith(cart, pay)
	withNetwork.Prefixes = []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("10.1.0.0/16")}}
	for name, tt := range map[string]struct {
		file source.Update
		want []SourceStatus
	}{
		"the same file":     {updateWith(cart, pay), nil},
		"a missing service": {updateWith(pay), []SourceStatus{{Origin: "file", Difference: Difference{Withdrawn: []string{"n/cart"}}}}},
		"other endpoints and another service": {updateWith(setOf("file", "cart"), pay, setOf("file", "web")),
			[]SourceStatus{{Origin: "file", Difference: Difference{Changed: []string{"n/cart"}, Added: []string{"n/web"}}}}},
		"other client networks": {withNetwork, []SourceStatus{{Origin: "file", Networks: true}}},
		"an invalid file":       {source.Update{Err: errors.New("line 3: bad")}, []SourceStatus{{Origin: "file", Fault: "line 3: bad"}}},
		"a blank file":          {source.Update{NoServices: "the file is blank"}, []SourceStatus{{Origin: "file", Fault: "the file is blank"}}},
	} {
		p, _, _ := publisherOfSources(t, "file")
		p.handleUpdate(p.Feeds[0], updateWith(cart, pay))
		p.reconcile(t.Context())
		p.isOwner = false
		p.handleUpdate(p.Feeds[0], tt.file)
		if got := p.SourceProblems(); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: expected %+v, found %+v", name, tt.want, got)
		}
	}
}

// The owner writes its error to the cluster's record, where check finds it. SourceProblems must not report it a second time.
func TestSourceProblemsOmitRecordedFault(t *testing.T) {
	p, _, _ := publisherOfSources(t, "file")
	p.handleUpdate(p.Feeds[0], source.Update{Err: errors.New("line 3: bad")})
	p.reconcile(t.Context())
	if got := p.SourceProblems(); len(got) > 0 {
		t.Errorf("expected nothing, found %+v", got)
	}
}

// A new tenure means that this replica has taken over the cluster. Kubernetes has its own audit log, so its changes get no entry.
func TestWithdrawalsAndChangesByATakeoverAreAudited(t *testing.T) {
	const fileFeed, kubeFeed = 0, 1
	p, ledger, _ := publisherOfSources(t, "file", "kube")
	cart, pay := setOf("file", "cart", catalog.Healthy), setOf("file", "pay", catalog.Healthy)
	// A file's withdrawals are always audited, and its changed endpoints only at a takeover. Each lease raises the tenure by tenureStep.
	for _, step := range []struct {
		name   string
		feed   int
		tenure uint64
		update source.Update
		want   []string
	}{
		{name: "the first file", feed: fileFeed, tenure: tenureStep, update: updateWith(cart, pay), want: nil},
		{name: "an edit of endpoints", feed: fileFeed, tenure: tenureStep, update: updateWith(setOf("file", "cart"), pay), want: nil},
		{
			name:   "a takeover with other endpoints",
			feed:   fileFeed,
			tenure: 2 * tenureStep,
			update: updateWith(cart, pay),
			want:   []string{"replace-services c: on taking over the cluster, the services file of replica a changes n/cart"},
		},
		{
			name:   "an edit that drops a service",
			feed:   fileFeed,
			tenure: 2 * tenureStep,
			update: updateWith(pay),
			want:   []string{"withdraw-services c: the services file of replica a withdraws n/cart"},
		},
		{name: "a new ServiceExport", feed: kubeFeed, tenure: 2 * tenureStep, update: updateWith(setOf("kube", "web")), want: nil},
		{name: "a deleted ServiceExport", feed: kubeFeed, tenure: 2 * tenureStep, update: updateWith(), want: nil},
	} {
		ledger.audit, p.owned.tenure = nil, step.tenure
		p.handleUpdate(p.Feeds[step.feed], step.update)
		p.reconcile(t.Context())
		if !slices.Equal(ledger.audit, step.want) {
			t.Errorf("%s: expected %q, found %q", step.name, step.want, ledger.audit)
		}
	}
}
