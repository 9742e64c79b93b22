package connprobe

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeResolver = problem.Connections.Declare("resolver-misconfigured", problem.Error|problem.Warning, "Resolver harms its clients",
	problem.See("../clients/dns.md#test-a-resolver"))

const (
	// uncachedQueries are enough to reach a dead replica, if the resolver takes turns among three.
	uncachedQueries = 12
	slowAnswer      = time.Second
)

// Resolver is a resolver of clients, which the command line tests from its own machine.
type Resolver struct {
	// Address is IP:PORT.
	Address string
	// Region is that of its clients.
	Region, Zone string
	// TTL is that of the replicas' answers, in seconds.
	TTL uint32
	// IsOfSystem is true if the machine's programs ask it for all names.
	IsOfSystem bool
	// MayLackReplicas is true if no replica of some region answers. The resolver may be one of that region.
	MayLackReplicas bool
}

// ResolverReport has the results of [Resolver.Try]. Each text says what has failed, or is empty.
type ResolverReport struct {
	Resolver
	Forwarding, Addresses, Uncached string
	// AnsweredTTL is the highest TTL in its answers.
	AnsweredTTL       uint32
	RefusesOtherNames bool
}

// Try sends the kinds of queries that clients depend on. None of them counts as a lookup of a service.
func (r Resolver) Try(ctx context.Context) ResolverReport {
	report := ResolverReport{Resolver: r, Forwarding: Query(ctx, r.Address, r.Zone)}
	if report.Forwarding != "" {
		return report
	}
	for range 2 { // dnsmasq applies its minimum TTL only to the answers from its cache
		records, err := r.addressesOf(ctx, "ns.dns."+r.Zone)
		if err != nil {
			report.Addresses = err.Error()
			break
		}
		for _, record := range records {
			report.AnsweredTTL = max(report.AnsweredTTL, record.Header().Ttl)
		}
	}
	if err := r.answersUncached(ctx); err != nil {
		report.Uncached = err.Error()
	}
	if r.IsOfSystem {
		answer, err := r.ask(ctx, "federator.invalid", mdns.TypeTXT)
		report.RefusesOtherNames = err == nil && answer.Rcode == mdns.RcodeRefused
	}
	return report
}

// Examine implements [feature.Snapshot]. It needs no facts.
func (r ResolverReport) Examine(*feature.Facts) (problems []feature.Problem) {
	add := func(code *problem.Kind, severity, expected, found string) *feature.Problem {
		problems = append(problems, feature.Problem{
			Severity: severity, Code: code, Subject: "resolver " + r.Address, Expected: expected, Found: found,
			Affects: feature.OfRegion(r.Region),
			Action:  configureResolver,
		})
		return &problems[len(problems)-1]
	}
	if r.Forwarding != "" {
		p := add(codeDNSUnreachable, feature.Error, "it forwards the zone "+r.Zone+" to the replicas",
			"a query from this machine for dns-version."+r.Zone+" failed: "+r.Forwarding)
		switch r.Forwarding {
		case refused:
			p.Action = "nothing listens on that address, or a firewall rejects the port; start the resolver, or test it on its own " +
				"machine with --probe-resolver 127.0.0.1. Unbound listens only on loopback until you set interface and access-control"
		case answeredRefused:
			p.Action = "allow this machine to query it, in Unbound with access-control; if that is allowed, " + configureResolver
		default:
			r.blameReplicas(p)
		}
	}
	if r.Addresses != "" {
		r.blameReplicas(add(codeResolver, feature.Error, "it passes on private addresses, and answers both A and AAAA queries", r.Addresses))
	}
	if r.RefusesOtherNames {
		add(codeResolver, feature.Error, "it also resolves names outside the federation", "it refuses them, as a replica does")
	}
	if r.AnsweredTTL > r.TTL {
		p := add(codeResolver, feature.Warning, fmt.Sprintf("it keeps the replicas' TTL of %d s", r.TTL),
			fmt.Sprintf("it answers with a TTL of %d s, which delays every failover", r.AnsweredTTL))
		p.Action = "remove its minimum TTL from all of its files: cache-min-ttl in Unbound, or min-cache-ttl in dnsmasq; " +
			"in CoreDNS, write cache 1"
	}
	if r.Uncached != "" {
		r.blameReplicas(add(codeResolver, feature.Warning, "it answers every query within a second, also while a replica is down", r.Uncached))
	}
	return problems
}

const configureResolver = "configure it as this command prints it, for example: federator dns config unbound"

// blameReplicas changes the problem of a failed query, if a correct resolver could fail in the same way.
func (r Resolver) blameReplicas(p *feature.Problem) {
	if r.MayLackReplicas {
		p.Code = codeDNSUnreachable
		p.Action = "no replica of some region answers, and without its replicas a resolver has only its last answers; repair " +
			"those replicas first, and then probe again; see: federator status"
	}
}

func (r Resolver) ask(ctx context.Context, name string, qtype uint16) (*mdns.Msg, error) {
	client := mdns.Client{Timeout: attemptTimeout}
	answer, _, err := client.ExchangeContext(ctx, new(mdns.Msg).SetQuestion(mdns.Fqdn(name), qtype), r.Address)
	return answer, err
}

// addressesOf asks for both families, as a C library does.
func (r Resolver) addressesOf(ctx context.Context, name string) (records []mdns.RR, err error) {
	for _, qtype := range []uint16{mdns.TypeA, mdns.TypeAAAA} {
		answer, err := r.ask(ctx, name, qtype)
		switch {
		case err != nil:
			return nil, fmt.Errorf("the %s query for %s failed: %s", mdns.TypeToString[qtype], name, describe(err))
		case answer.Rcode != mdns.RcodeSuccess:
			return nil, fmt.Errorf("the %s query for %s got %s", mdns.TypeToString[qtype], name, mdns.RcodeToString[answer.Rcode])
		}
		records = append(records, answer.Answer...)
	}
	if len(records) == 0 {
		return nil, fmt.Errorf("it has removed the address of %s, probably to prevent DNS rebinding", name)
	}
	return records, nil
}

// answersUncached asks for new names that do not exist, as a search domain makes a client do.
func (r Resolver) answersUncached(ctx context.Context) error {
	for range uncachedQueries {
		began := time.Now()
		answer, err := r.ask(ctx, strings.ToLower(rand.Text())+".svc."+r.Zone, mdns.TypeTXT)
		switch took := time.Since(began); {
		case err != nil:
			return fmt.Errorf("a query that it had to forward failed: %s", describe(err))
		case answer.Rcode != mdns.RcodeNameError:
			return fmt.Errorf("a name that does not exist got %s instead of NXDOMAIN", mdns.RcodeToString[answer.Rcode])
		case took > slowAnswer:
			return fmt.Errorf("a query that it had to forward took %s", took.Round(100*time.Millisecond))
		}
	}
	return nil
}
