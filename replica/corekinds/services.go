package corekinds

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/file"
)

const (
	// sourceAPI marks the sets that operators applied.
	sourceAPI = catalog.SourceAPI
	// maxSetsAtOnce and maxBytesAtOnce limit one Raft command. A large document is written in several
	// commands, each of which is atomic.
	maxSetsAtOnce  = 500
	maxBytesAtOnce = 1 << 20
)

// staticServices writes the services that operators apply.
type staticServices struct{ *objectapi.Store }

// byCluster calls change with the objects of each cluster.
func byCluster(changes []*objectapi.Change, change func(cluster string, changes []*objectapi.Change) error) error {
	groups := map[string][]*objectapi.Change{}
	for _, c := range changes {
		groups[c.Cluster] = append(groups[c.Cluster], c)
	}
	for _, cluster := range slices.Sorted(maps.Keys(groups)) {
		if err := change(cluster, groups[cluster]); err != nil {
			return objectapi.LabeledTogether(err, groups[cluster])
		}
	}
	return nil
}

func applyServices(ctx context.Context, store *objectapi.Store, changes []*objectapi.Change, _ *kindspb.ChangeRequest) error {
	s := staticServices{store}
	return byCluster(changes, func(cluster string, changes []*objectapi.Change) error {
		desired, err := setsOf(cluster, changes)
		if err != nil {
			return apierror.Invalid("%v", err)
		}
		previous, err := s.applied(cluster, desired)
		if err != nil {
			return err
		}
		// Each warning names its service.
		changes[0].Warnings = slices.Concat(s.refusalWarnings(cluster, desired), s.addHostAddresses(ctx, cluster, previous, desired))
		diff := source.Diff(previous, desired, s.Now())
		if err := s.checkServiceLimits(diff); err != nil || diff.Empty() {
			return err
		}
		return s.putSets(ctx, cluster, diff)
	})
}

// deleteServices gets only services that listServices lists, so none of them belongs to another source.
func deleteServices(ctx context.Context, store *objectapi.Store, changes []*objectapi.Change, _ *kindspb.ChangeRequest) error {
	return byCluster(changes, func(cluster string, changes []*objectapi.Change) error {
		var diff source.Changes
		for _, c := range changes {
			name, err := catalog.ParseServiceName(c.Name)
			if err != nil {
				return apierror.Invalid("%v", err)
			}
			diff.Deletes = append(diff.Deletes, catalog.SetKey{Cluster: cluster, Service: name})
		}
		s := staticServices{store}
		if !s.keepsHistory() {
			changes[0].Warnings = []string{"deleted services cannot be brought back from the history until every replica is upgraded"}
		}
		return s.putSets(ctx, cluster, diff)
	})
}

// setsOf converts the specs with the parser of the services file, which fills in their defaults.
func setsOf(cluster string, changes []*objectapi.Change) ([]catalog.EndpointSet, error) {
	var objects []kinds.Object
	for _, c := range changes {
		objects = append(objects, c.Object)
	}
	document, files, err := kinds.ServicesFile(objects)
	if err != nil {
		return nil, err
	}
	services, err := file.ParseWith(document, cluster, func(path string) ([]byte, error) {
		content, sent := files[path]
		if !sent { // the agent never reads its own disk for a caller
			return nil, errors.New("the file was not sent with the service")
		}
		return content, nil
	})
	for i := range services.Sets {
		services.Sets[i].Source = sourceAPI
	}
	return services.Sets, err
}

// applied returns the stored versions of the desired services. It refuses services that another source owns in the cluster.
func (s staticServices) applied(cluster string, desired []catalog.EndpointSet) (previous []catalog.EndpointSet, err error) {
	var foreign []string
	owner := ""
	s.Raft.Read(func(st *state.State) {
		for i := range desired {
			switch set := st.Set(desired[i].SetKey); {
			case set == nil:
			case set.Source == sourceAPI:
				previous = append(previous, *set)
			default:
				foreign = append(foreign, set.Service.String())
				owner = set.Source
			}
		}
	})
	if len(foreign) > 0 {
		return nil, apierror.Unmet("SOURCE_TAKEN",
			"in cluster %s source %q owns %s; change the service in that source, or remove it from there first",
			cluster, owner, strings.Join(brief.Most(foreign, maxSuggested), ", "))
	}
	return previous, nil
}

// refusalWarnings returns a warning for each service that the export rules refuse for the cluster.
func (s staticServices) refusalWarnings(cluster string, desired []catalog.EndpointSet) []string {
	rules := s.Catalog.ExportRules()
	var out []string
	for i := range desired {
		if v := rules.Verdict(s.Self.Region, cluster, desired[i].Service); v.Refused() {
			out = append(out, fmt.Sprintf("service %s of cluster %s is refused by %s, so no clients are sent to it",
				desired[i].Service, cluster, apierror.RulesNamed(v.Naming)))
		}
	}
	return brief.Most(out, maxListedExports)
}

func (s staticServices) keepsHistory() bool {
	return s.Known.MayUse(raftprotocol.SignedVersions, s.About().Protocol)
}

// putSets writes the changes, followed by an entry in the audit trail.
func (s staticServices) putSets(ctx context.Context, cluster string, c source.Changes) error {
	var deletes []catalog.ServiceName
	var names []string
	for _, key := range c.Deletes {
		deletes = append(deletes, key.Service)
		names = append(names, "-"+key.Service.String())
	}
	for i := range c.Upserts {
		names = append(names, c.Upserts[i].Service.String())
	}
	history := s.keepsHistory()
	for _, part := range batches(c.Upserts) {
		if _, err := s.Propose(ctx, &state.PutSets{Cluster: cluster, Source: sourceAPI, Upserts: part, History: history}); err != nil {
			return err
		}
	}
	if len(deletes) > 0 {
		if _, err := s.Propose(ctx, &state.PutSets{Cluster: cluster, Source: sourceAPI, Deletes: deletes, History: history}); err != nil {
			return err
		}
	}
	_, err := s.Note(ctx, "apply-services", "cluster "+cluster,
		fmt.Sprintf("%d written, %d deleted: %s", len(c.Upserts), len(deletes), strings.Join(names, " ")))
	return err
}

// batches splits sets into commands of bounded size.
func batches(sets []catalog.EndpointSet) [][]catalog.EndpointSet {
	var out [][]catalog.EndpointSet
	from, size := 0, 0
	for i := range sets {
		b := objectapi.EncodeSpec(&sets[i]) // proposing the command reports an error
		if i > from && (i-from >= maxSetsAtOnce || size+len(b) > maxBytesAtOnce) {
			out = append(out, sets[from:i])
			from = i
			size = 0
		}
		size += len(b)
	}
	if from < len(sets) {
		out = append(out, sets[from:])
	}
	return out
}

// checkServiceLimits refuses changes that together grow the federation beyond a supported limit.
func (s staticServices) checkServiceLimits(changes source.Changes) error {
	for _, set := range changes.Upserts {
		if len(set.Endpoints) > file.MaxServiceEndpoints {
			return apierror.Invalid("no service was changed: service %s has %d endpoints; split it into services of at most %d",
				set.Service, len(set.Endpoints), file.MaxServiceEndpoints)
		}
	}
	var growth limits.Size
	s.Raft.Read(func(st *state.State) {
		for i := range changes.Upserts {
			growth.Replace(st.Set(changes.Upserts[i].SetKey), &changes.Upserts[i])
		}
	})
	if err := limits.SizeOf(s.Catalog).Check(growth); err != nil {
		return apierror.Refused(fmt.Errorf("no service was changed: %w", err))
	}
	return nil
}

func listServices(_ *objectapi.Store, _ *kinds.Kind, from objectapi.Stored) (out []objectapi.Listed) {
	for _, set := range from.Sets {
		if set.Source == sourceAPI {
			out = append(out, objectapi.Listed{ID: objectapi.ID{Cluster: set.Cluster, Name: set.Service.String()},
				Spec: objectapi.EncodeSpec(kinds.ServiceOf(set))})
		}
	}
	return objectapi.Sorted(out)
}
