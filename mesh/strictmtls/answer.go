package strictmtls

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/api/plaintextpb"
	"github.com/federator/federator/mesh/plaintext"
)

// describeTimeout limits the search for the workloads of callers, which are then named without them.
const describeTimeout = time.Second

// Survey implements [plaintextpb.PlaintextServer]. It surveys the replica's own cluster.
func (s *Surveyor) Survey(ctx context.Context, r *plaintextpb.SurveyRequest) (*plaintextpb.SurveyResponse, error) {
	name, err := catalog.ParseServiceName(r.GetService())
	switch {
	case err != nil:
		return nil, status.Error(codes.InvalidArgument, err.Error())
	case s.Cluster != nil && !s.Cluster.Directory.Ready():
		return nil, status.Error(codes.Unavailable, "it has not listed the pods of its cluster yet")
	}
	wanted := func(port uint16) bool {
		listed := len(r.GetPorts()) == 0 || slices.Contains(r.GetPorts(), uint32(port))
		return listed && !slices.Contains(r.GetExceptPorts(), uint32(port))
	}
	out := &plaintextpb.SurveyResponse{Watched: durationpb.New(time.Since(s.Log.Started))}
	s.addPods(out, name, wanted)
	if s.Cluster == nil && !out.HasSidecars { // its servers do not use sidecars at all
		out.BarePods = nil
		out.BarePodCount = 0
	}
	s.addCallers(ctx, out, name, wanted, r.GetWindow().AsDuration())
	return out, nil
}

// addPods examines the pods that the ports lead to, by the cluster IP and by the clusterset IP.
func (s *Surveyor) addPods(out *plaintextpb.SurveyResponse, name catalog.ServiceName, wanted func(uint16) bool) {
	declared := map[catalog.ServiceName]bool{}
	bare := map[string]bool{}
	for _, link := range governedLinks(s.Catalog, s.Directory(), name) { // only an export can declare identities
		for pool := range link.Pools() {
			if !wanted(link.Port.Number) || pool.Set.Cluster != s.Members.Self.Cluster {
				continue
			}
			version := link.Version.Name
			declared[version] = declared[version] || len(pool.Set.Identities) > 0
			for e := range pool.Endpoints() {
				switch {
				case e.Sidecar:
					out.HasSidecars = true
				case !declared[version] && !e.IsClosed():
					bare[s.nameOf(e.At, name.Namespace)] = true
				}
			}
		}
	}
	names := slices.Sorted(maps.Keys(bare))
	out.BarePods = names[:min(len(names), maxListed)]
	out.BarePodCount = uint32(len(names))
}

// governedLinks returns the links of an exported service, and then those of the Service of that name. directory may be nil.
func governedLinks(c *catalog.Catalog, directory sidecar.Directory, name catalog.ServiceName) []serverport.Link {
	links := serverport.Governed(c.Service(name))
	if directory != nil {
		links = append(links, serverport.Governed(directory.Service(name, ""))...)
	}
	return links
}

// nameOf returns the pod that has an address, or else the address.
func (s *Surveyor) nameOf(at netip.AddrPort, namespace string) string {
	if s.Cluster == nil {
		return at.Addr().String()
	}
	if pod := s.Cluster.Directory.Destination(at, namespace).Pod; pod != (sidecar.PodName{}) {
		return pod.Namespace + "/" + pod.Name
	}
	return at.Addr().String()
}

func (s *Surveyor) addCallers(
	ctx context.Context, out *plaintextpb.SurveyResponse, name catalog.ServiceName, wanted func(uint16) bool, window time.Duration,
) {
	now := time.Now()
	callers, more := s.PlaintextCallers(name, wanted, window)
	out.MoreCallers = more || len(callers) > maxListed

	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	var describing sync.WaitGroup
	defer describing.Wait()
	for _, c := range callers[:min(len(callers), maxListed)] {
		listed := &plaintextpb.Caller{Address: c.Address.String(), Port: uint32(c.Port), Age: durationpb.New(now.Sub(c.LastSeen))}
		out.Callers = append(out.Callers, listed)
		if c.Pod != (sidecar.PodName{}) {
			listed.Pod = c.Pod.Namespace + "/" + c.Pod.Name
			describing.Go(func() {
				pod, _ := s.Cluster.Describe(ctx, c.Pod)
				listed.Workload = pod.Workload
			})
		}
	}
}

// PlaintextCallers is [plaintext.Table.Callers] within a window, without the probes of replicas.
func (s *Surveyor) PlaintextCallers(name catalog.ServiceName, wanted func(uint16) bool, window time.Duration) ([]plaintext.Caller, bool) {
	callers, more := s.Log.Callers(name, wanted, time.Now().Add(-window))
	return slices.DeleteFunc(callers, s.isProbe), more
}

// isProbe reports whether the caller is a replica that tests whether an endpoint accepts connections, which
// a strict port does too. A program on the replica's machine, or one behind a gateway, sends data.
func (s *Surveyor) isProbe(c plaintext.Caller) bool {
	if c.SentData {
		return false
	}
	return slices.ContainsFunc(s.Members.All(), func(r catalog.Replica) bool {
		at, _ := netip.ParseAddrPort(r.PeerAddress) // a name matches no caller
		return at.Addr().Unmap() == c.Address || s.Cluster != nil && c.Pod == sidecar.PodName{Namespace: s.Cluster.Namespace, Name: r.Name}
	})
}
