package live

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/hide"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/ingresscheck"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals/health"
)

const (
	shownGateways = 100
	// shownIngressRules limits the rules of all listeners together, and so the size of a message.
	shownIngressRules = 1000
)

// envoyList has the Envoys of the region's ingress gateways, by their service accounts.
type envoyList struct {
	byAccount map[traffic.Name][]*livepb.Envoy
	gaps      []string
}

// WatchIngress implements [livepb.LiveServer].
func (s *Server) WatchIngress(_ *livepb.IngressRequest, stream grpc.ServerStreamingServer[livepb.Ingress]) error {
	return follow(s, stream, func(*snapshot) *livepb.Ingress { return s.ingress(stream.Context()) })
}

func (s *Server) ingress(ctx context.Context) *livepb.Ingress {
	result := s.Health.Current(ctx)
	out := &livepb.Ingress{}
	var gateways []*ingress.Gateway
	var envoys envoyList
	if s.Ingress.Ready() {
		gateways = s.Ingress.Gateways()
	} else {
		out.Gaps = append(out.Gaps, "the replica has not read its Gateways yet")
	}
	if len(gateways) > 0 {
		envoys = s.sharedEnvoys(ctx)
	}
	out.Total = uint32(len(gateways))
	out.Gaps = append(out.Gaps, envoys.gaps...)
	problems := result.Examination.Check.GetProblems()
	shown := map[*pb.Problem]bool{}
	budget := shownIngressRules
	for _, g := range first(gateways, shownGateways) {
		view := &livepb.Gateway{
			Name: g.Name.String(), Cluster: g.Cluster, Addresses: g.Addresses, Listeners: listeners(g, &budget),
			Envoys: envoys.byAccount[traffic.Name{Namespace: g.Name.Namespace, Name: ingress.Account(g.Name.Name)}],
		}
		view.Identity = identity.WorkloadID(s.TrustDomain, g.Name.Namespace, ingress.Account(g.Name.Name)).String()
		objects := objectsOf(g)
		isOwn := func(object string) bool {
			_, found := slices.BinarySearch(objects, object)
			return found
		}
		for _, p := range problems {
			if slices.ContainsFunc(p.GetObjects(), isOwn) {
				view.Problems = append(view.Problems, problemProto(p))
				shown[p] = true
			}
		}
		view.Health = gatewayHealth(result, objects, view.Envoys)
		out.Gateways = append(out.Gateways, view)
	}
	for _, p := range problems {
		if p.GetCheck() == string(problem.Ingress) && !shown[p] {
			out.OtherProblems = append(out.OtherProblems, problemProto(p))
		}
	}
	return out
}

func gatewayHealth(result *health.Result, objects []string, envoys []*livepb.Envoy) *livepb.Health {
	h := result.Objects(objects...)
	if len(envoys) == 0 {
		h = h.With(health.Reason{Level: health.Unknown, Text: "none of its Envoys is connected to this region"})
	}
	return healthProto(h)
}

// healthOfAccount returns that of the Gateway whose Envoys have a service account, or nil if there is none.
func (s *Server) healthOfAccount(ctx context.Context, result *health.Result, account traffic.Name) *livepb.Health {
	name, isGateway := strings.CutSuffix(account.Name, ingress.Account(""))
	if !isGateway || !s.Ingress.Ready() {
		return nil
	}
	g := s.Ingress.Gateway(traffic.Name{Namespace: account.Namespace, Name: name})
	if g == nil {
		return nil
	}
	return gatewayHealth(result, objectsOf(g), s.sharedEnvoys(ctx).byAccount[account])
}

func (s *Server) sharedEnvoys(ctx context.Context) envoyList {
	return s.envoys.get(func() envoyList { return s.listEnvoys(context.WithoutCancel(ctx)) }) // other streams use it too
}

// objectsOf returns the sorted names of a Gateway, its certificates and its routes, as problems have them.
func objectsOf(g *ingress.Gateway) []string {
	names := []string{feature.GatewayName(g.Name)}
	routes := map[traffic.Origin]bool{}
	for _, port := range g.Ports {
		for _, l := range port.Listeners {
			if parts := strings.Split(l.Name, "/"); len(parts) == 3 {
				names = append(names, "listenerset/"+parts[0]+"/"+parts[1])
			}
			for _, c := range l.Certificates {
				names = append(names, ingresscheck.SecretName(c.Secret))
			}
			for _, host := range l.Hosts {
				for _, r := range host.Rules {
					routes[r.Origin] = true
				}
			}
			for _, stream := range l.Streams {
				routes[stream.Origin] = true
			}
		}
	}
	for origin := range routes {
		names = append(names, feature.ObjectName(origin))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// listeners describes those of a Gateway, and subtracts the rules that it lists from the budget.
func listeners(g *ingress.Gateway, budget *int) (all []*livepb.Listener) {
	for _, port := range g.Ports {
		for _, l := range port.Listeners {
			out := &livepb.Listener{Name: l.Name, Port: uint32(port.Number), Protocol: string(l.Protocol), Hostname: l.Hostname}
			for _, c := range l.Certificates {
				out.Certificates = append(out.Certificates, c.Secret.String())
			}
			add := func(host string, r *ingress.Rule) {
				out.TotalRules++
				if *budget > 0 && len(out.Rules) < shownRules {
					out.Rules = append(out.Rules, gatewayRule(port.Number, host, r))
					*budget--
				}
			}
			for _, host := range l.Hosts {
				for _, r := range host.Rules {
					add(host.Name, r)
				}
			}
			for _, stream := range l.Streams {
				add(stream.Hostname, &ingress.Rule{Origin: stream.Origin, Action: traffic.Action{Backends: stream.Backends}})
			}
			all = append(all, out)
		}
	}
	return all
}

func gatewayRule(port uint16, host string, r *ingress.Rule) *livepb.Rule {
	out := describeRule(r.Origin, port, r.Match, r.Action)
	if r.Origin.Kind.Is(traffic.CategoryRoute) { // those of TLS and TCP have no requests
		out.Name = r.Origin.Rule(r.Index)
	}
	if host != "" {
		out.Conditions = slices.Insert(out.Conditions, 0, "host is "+host)
	}
	if r.Failure != "" {
		out.Effects = append(out.Effects, "answer with status 500: "+hide.InMessage(r.Failure))
	}
	return out
}

func (s *Server) listEnvoys(ctx context.Context) envoyList {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	out := envoyList{byAccount: map[traffic.Name][]*livepb.Envoy{}}
	for _, replica := range s.XDSServers(ctx) {
		if replica.GetError() != "" || replica.GetUnlisted() > 0 {
			out.gaps = append(out.gaps, "Envoys that are connected to replica "+replica.GetReplica()+" may be missing")
		}
		for _, c := range replica.GetClients() {
			id, err := identity.ParseIDString(c.GetIdentity())
			if err != nil || c.GetRole() != "ingress" {
				continue
			}
			account := traffic.Name{Namespace: id.Namespace, Name: id.Name}
			rejects := slices.ContainsFunc(c.GetSubscriptions(), func(s *pb.XDSSubscription) bool { return len(s.GetRefused()) > 0 })
			envoy := &livepb.Envoy{Address: c.GetAddress(), Replica: replica.GetReplica(), Rejects: rejects}
			out.byAccount[account] = append(out.byAccount[account], envoy)
		}
	}
	return out
}
