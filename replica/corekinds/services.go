package corekinds

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/file"
)

const (
	// sourceAPI marks the sets that operators applied.
	sourceAPI = "api"
	// maxDocument bounds a document of services, in bytes.
	maxDocument = 4 << 20
	// maxSetsAtOnce and maxBytesAtOnce limit one Raft command. A large document is written in several
	// commands, each of which is atomic.
	maxSetsAtOnce  = 500
	maxBytesAtOnce = 1 << 20
)

// Services answers the calls for the services that operators apply.
type Services struct{ *objectapi.Store }

// Apply writes the services of a document to a cluster of this region.
func (s Services) Apply(ctx context.Context, r *pb.ApplyServicesRequest) (*pb.ApplyServicesResponse, error) {
	cluster, err := s.Cluster(r.GetCluster())
	if err != nil {
		return nil, err
	}
	services, warnings, err := parseServices(r.GetDocument(), r.GetFiles(), cluster)
	if err != nil {
		return nil, err
	}
	desired := services.Sets
	prune := r.GetPrune() && !services.Silent
	previous, err := s.applied(cluster, desired, prune)
	if err != nil {
		return nil, err
	}
	warnings = append(warnings, s.refusalWarnings(cluster, desired)...)
	warnings = append(warnings, s.addHostAddresses(ctx, cluster, previous, desired)...)
	changes := source.Diff(previous, desired, s.Now())
	if err := s.checkServiceLimits(changes); err != nil {
		return nil, err
	}
	out := &pb.ApplyServicesResponse{Changes: serviceChanges(previous, desired, changes), Warnings: warnings}
	if r.GetDryRun() || changes.Empty() {
		return out, nil
	}
	return out, s.putSets(ctx, cluster, changes)
}

// Remove deletes a service that was applied.
func (s Services) Remove(ctx context.Context, r *pb.DeleteServiceRequest) (*pb.DeleteServiceResponse, error) {
	cluster, err := s.Cluster(r.GetCluster())
	if err != nil {
		return nil, err
	}
	name, err := catalog.ParseServiceName(r.GetService())
	if err != nil {
		return nil, apierror.Invalid("%v", err)
	}
	key := catalog.SetKey{Cluster: cluster, Service: name}
	var set *catalog.EndpointSet
	s.Raft.Read(func(st *state.State) { set = st.Set(key) })
	if set == nil {
		var names []string
		for _, other := range s.sets(cluster) {
			if other.Source == sourceAPI {
				names = append(names, other.Service.String())
			}
		}
		return nil, apierror.Missing("in cluster "+cluster+", the applied service", name.String(), names)
	}
	if set.Source != sourceAPI {
		return nil, taken(cluster, []string{name.String()}, set.Source)
	}
	err = s.putSets(ctx, cluster, source.Changes{Deletes: []catalog.SetKey{key}})
	return &pb.DeleteServiceResponse{}, err
}

// parseServices parses a document in the format of the services file. Files that the document refers
// to must be in the request: the agent never reads its own disk for a caller.
func parseServices(document []byte, files map[string][]byte, cluster string) (file.Services, []string, error) {
	if len(document) > maxDocument {
		return file.Services{}, nil, apierror.Invalid("the document is too large (limit %d bytes, found %d); "+
			"apply it in parts without --prune, or use a services file", maxDocument, len(document))
	}
	services, err := file.ParseWith(document, cluster, func(path string) ([]byte, error) {
		content, sent := files[path]
		if !sent {
			return nil, errors.New("the file was not sent with the document; make sure that it is readable where the command runs, and that " +
				"the command is not older than the agent")
		}
		return content, nil
	})
	if err != nil {
		return file.Services{}, nil, apierror.Invalid("the document is not valid, and nothing was changed:\n%v", err)
	}
	var warnings []string
	if len(services.Prefixes) > 0 {
		warnings = append(warnings, "\"clients:\" is ignored: client networks can be set only in the cluster's services file")
	}
	if services.Silent {
		warnings = append(warnings, `the document has no "services:", so nothing was changed; to delete all applied services, use "services: []" with --prune`)
	}
	for i := range services.Sets {
		services.Sets[i].Source = sourceAPI
	}
	return services, warnings, nil
}

func (s Services) sets(cluster string) []*catalog.EndpointSet {
	var out []*catalog.EndpointSet
	s.Raft.Read(func(st *state.State) {
		for _, set := range st.Sets() {
			if set.Cluster == cluster {
				out = append(out, set)
			}
		}
	})
	return out
}

// storedSets returns the stored sets that have the keys of desired.
func (s Services) storedSets(desired []catalog.EndpointSet) (out []*catalog.EndpointSet) {
	s.Raft.Read(func(st *state.State) {
		for i := range desired {
			if set := st.Set(desired[i].SetKey); set != nil {
				out = append(out, set)
			}
		}
	})
	return out
}

// applied returns what operators applied to the cluster before: all of it, or only the services
// in desired. It refuses services that another source owns there.
func (s Services) applied(cluster string, desired []catalog.EndpointSet, all bool) ([]catalog.EndpointSet, error) {
	wanted := map[catalog.ServiceName]bool{}
	for i := range desired {
		wanted[desired[i].Service] = true
	}
	var sets []*catalog.EndpointSet
	if all {
		sets = s.sets(cluster)
	} else {
		sets = s.storedSets(desired)
	}
	var previous []catalog.EndpointSet
	var foreign []string
	owner := ""
	for _, set := range sets {
		switch {
		case set.Source == sourceAPI:
			previous = append(previous, *set)
		case wanted[set.Service]:
			foreign = append(foreign, set.Service.String())
			owner = set.Source
		}
	}
	if len(foreign) > 0 {
		return nil, taken(cluster, foreign, owner)
	}
	return previous, nil
}

func taken(cluster string, services []string, owner string) error {
	return apierror.Unmet("SOURCE_TAKEN", "in cluster %s source %q owns %s; change the service in that source, or remove it from there first",
		cluster, owner, strings.Join(brief.Most(services, maxSuggested), ", "))
}

// refusalWarnings returns a warning for each service that the export rules refuse for the cluster.
func (s Services) refusalWarnings(cluster string, desired []catalog.EndpointSet) []string {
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

// serviceChanges returns the action taken for each service.
func serviceChanges(previous, desired []catalog.EndpointSet, c source.Changes) []*pb.ServiceChange {
	existed := map[catalog.ServiceName]bool{}
	upserted := map[catalog.ServiceName]bool{}
	for i := range previous {
		existed[previous[i].Service] = true
	}
	for i := range c.Upserts {
		upserted[c.Upserts[i].Service] = true
	}
	var out []*pb.ServiceChange
	for i := range desired {
		action := "unchanged"
		switch name := desired[i].Service; {
		case upserted[name] && existed[name]:
			action = "changed"
		case upserted[name]:
			action = "created"
		}
		out = append(out, &pb.ServiceChange{Service: desired[i].Service.String(), Action: action})
	}
	for _, key := range c.Deletes {
		out = append(out, &pb.ServiceChange{Service: key.Service.String(), Action: "deleted"})
	}
	slices.SortFunc(out, func(a, b *pb.ServiceChange) int { return strings.Compare(a.GetService(), b.GetService()) })
	return out
}

// putSets writes the changes, followed by an entry in the audit trail.
func (s Services) putSets(ctx context.Context, cluster string, c source.Changes) error {
	var deletes []catalog.ServiceName
	var names []string
	for _, key := range c.Deletes {
		deletes = append(deletes, key.Service)
		names = append(names, "-"+key.Service.String())
	}
	for i := range c.Upserts {
		names = append(names, c.Upserts[i].Service.String())
	}
	for _, part := range batches(c.Upserts) {
		if _, err := s.Propose(ctx, &state.PutSets{Cluster: cluster, Source: sourceAPI, Upserts: part}); err != nil {
			return err
		}
	}
	if len(deletes) > 0 {
		if _, err := s.Propose(ctx, &state.PutSets{Cluster: cluster, Source: sourceAPI, Deletes: deletes}); err != nil {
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
func (s Services) checkServiceLimits(changes source.Changes) error {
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
		for _, key := range changes.Deletes {
			growth.Replace(st.Set(key), nil)
		}
	})
	if err := limits.SizeOf(s.Catalog).Check(growth); err != nil {
		return apierror.Refused(fmt.Errorf("no service was changed: %w", err))
	}
	return nil
}

// applyServiceObjects applies one services file for each cluster.
func applyServiceObjects(ctx context.Context, s *objectapi.Store, changes []*objectapi.Change, _ *kindspb.ChangeRequest) error {
	byCluster := map[string][]*objectapi.Change{}
	objects := map[string][]kinds.Object{}
	for _, c := range changes {
		byCluster[c.Cluster] = append(byCluster[c.Cluster], c)
		objects[c.Cluster] = append(objects[c.Cluster], c.Object)
	}
	for _, cluster := range slices.Sorted(maps.Keys(byCluster)) {
		document, files, err := kinds.ServicesFile(objects[cluster])
		if err != nil {
			return apierror.Invalid("%v", err)
		}
		response, err := Services{s}.Apply(ctx, &pb.ApplyServicesRequest{Cluster: cluster, Document: document, Files: files})
		if err != nil {
			return objectapi.LabeledTogether(err, byCluster[cluster])
		}
		byCluster[cluster][0].Warnings = response.GetWarnings() // each names its service
	}
	return nil
}

func deleteServiceObject(ctx context.Context, s *objectapi.Store, c *objectapi.Change, _ *kindspb.ChangeRequest) error {
	_, err := Services{s}.Remove(ctx, &pb.DeleteServiceRequest{Cluster: c.Cluster, Service: c.Name})
	return err
}

func listServiceObjects(_ *objectapi.Store, _ *kinds.Kind, from objectapi.Stored) (out []objectapi.Listed) {
	for _, set := range from.Sets {
		if set.Source == sourceAPI {
			out = append(out, objectapi.Listed{ID: objectapi.ID{Cluster: set.Cluster, Name: set.Service.String()},
				Spec: objectapi.EncodeSpec(kinds.ServiceOf(set))})
		}
	}
	return objectapi.Sorted(out)
}
