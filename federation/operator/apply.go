package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/feature/apierror"
	"github.com/federator/federator/peering/pb"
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

// ApplyServices writes the services of a document to a cluster of this region.
func (s *Server) ApplyServices(ctx context.Context, r *pb.ApplyServicesRequest) (*pb.ApplyServicesResponse, error) {
	cluster, err := s.cluster(r.GetCluster())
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

// DeleteService deletes a service that was applied.
func (s *Server) DeleteService(ctx context.Context, r *pb.DeleteServiceRequest) (*pb.DeleteServiceResponse, error) {
	cluster, err := s.cluster(r.GetCluster())
	if err != nil {
		return nil, err
	}
	name, err := catalog.ParseServiceName(r.GetService())
	if err != nil {
		return nil, invalid("%v", err)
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
		return nil, missing("in cluster "+cluster+", the applied service", name.String(), names)
	}
	if set.Source != sourceAPI {
		return nil, taken(cluster, []string{name.String()}, set.Source)
	}
	err = s.putSets(ctx, cluster, source.Changes{Deletes: []catalog.SetKey{key}})
	return &pb.DeleteServiceResponse{}, err
}

// cluster returns the named cluster, or the replica's own by default. It must belong to this region.
func (s *Server) cluster(name string) (string, error) {
	name = cmp.Or(name, s.Self.Cluster)
	var known []string
	s.Raft.Read(func(st *state.State) {
		for _, c := range st.Clusters() {
			known = append(known, c.Name)
		}
	})
	if slices.Contains(known, name) {
		return name, nil
	}
	if owner := s.Catalog.Conditions().ClusterRegion[name]; owner != "" {
		return "", unmet("OTHER_REGION", "cluster %s belongs to region %s, but this replica is in region %s; run the command on a replica of %s", name, owner, s.Self.Region, owner)
	}
	return "", missing("cluster", name, known)
}

// parseServices parses a document in the format of the services file. Files that the document refers
// to must be in the request: the agent never reads its own disk for a caller.
func parseServices(document []byte, files map[string][]byte, cluster string) (file.Services, []string, error) {
	if len(document) > maxDocument {
		return file.Services{}, nil, invalid("the document is too large (limit %d bytes, found %d); apply it in parts without --prune, or use a services file", maxDocument, len(document))
	}
	services, err := file.ParseWith(document, cluster, func(path string) ([]byte, error) {
		content, sent := files[path]
		if !sent {
			return nil, errors.New("the file was not sent with the document; make sure that it is readable where the command runs, and that the command is not older than the agent")
		}
		return content, nil
	})
	if err != nil {
		return file.Services{}, nil, invalid("the document is not valid, and nothing was changed:\n%v", err)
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

func (s *Server) sets(cluster string) []*catalog.EndpointSet {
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
func (s *Server) storedSets(desired []catalog.EndpointSet) (out []*catalog.EndpointSet) {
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
func (s *Server) applied(cluster string, desired []catalog.EndpointSet, all bool) ([]catalog.EndpointSet, error) {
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
	return unmet("SOURCE_TAKEN", "in cluster %s source %q owns %s; change the service in that source, or remove it from there first",
		cluster, owner, strings.Join(most(services, maxSuggested), ", "))
}

// refusalWarnings returns a warning for each service that the export rules refuse for the cluster.
func (s *Server) refusalWarnings(cluster string, desired []catalog.EndpointSet) []string {
	rules := s.Catalog.ExportRules()
	var out []string
	for i := range desired {
		if v := rules.Verdict(s.Self.Region, cluster, desired[i].Service); v.Refused() {
			out = append(out, fmt.Sprintf("service %s of cluster %s is refused by %s, so no clients are sent to it", desired[i].Service, cluster, apierror.RulesNamed(v.Naming)))
		}
	}
	return most(out, maxListedExports)
}

// serviceChanges returns the action taken for each service.
func serviceChanges(previous, desired []catalog.EndpointSet, c source.Changes) []*pb.ServiceChange {
	existed, upserted := map[catalog.ServiceName]bool{}, map[catalog.ServiceName]bool{}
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
func (s *Server) putSets(ctx context.Context, cluster string, c source.Changes) error {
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
		if _, err := s.propose(ctx, &state.PutSets{Cluster: cluster, Source: sourceAPI, Upserts: part}); err != nil {
			return err
		}
	}
	if len(deletes) > 0 {
		if _, err := s.propose(ctx, &state.PutSets{Cluster: cluster, Source: sourceAPI, Deletes: deletes}); err != nil {
			return err
		}
	}
	_, err := s.note(ctx, "apply-services", "cluster "+cluster, fmt.Sprintf("%d written, %d deleted: %s", len(c.Upserts), len(deletes), strings.Join(names, " ")))
	return err
}

// batches splits sets into commands of bounded size.
func batches(sets []catalog.EndpointSet) [][]catalog.EndpointSet {
	var out [][]catalog.EndpointSet
	from, size := 0, 0
	for i := range sets {
		b, err := json.Marshal(&sets[i])
		if err != nil {
			b = nil // proposing the command reports the error
		}
		if i > from && (i-from >= maxSetsAtOnce || size+len(b) > maxBytesAtOnce) {
			out = append(out, sets[from:i])
			from, size = i, 0
		}
		size += len(b)
	}
	if from < len(sets) {
		out = append(out, sets[from:])
	}
	return out
}
