package identity

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
)

// staleProgress is the age above which the authority region's report is printed with its age.
const staleProgress = 30 * time.Second

func (a *app) caStatusCmd() *cobra.Command {
	return a.Ask("status", "Show the certificate chain, its lifetimes and pending rotations", cobra.NoArgs,
		func(ctx context.Context, agent pb.OperatorClient, _ []string) (proto.Message, output.Show, error) {
			r, err := agent.CAStatus(ctx, &pb.CAStatusRequest{})
			return r, func(p *output.Printer) { showCAs(p, r, time.Now()) }, err
		})
}

func showCAs(p *output.Printer, r *pb.CAStatusResponse, now time.Time) {
	p.Line("trust domain %s, authority region %s", r.GetTrustDomain(), r.GetAuthorityRegion())
	p.Gap()
	p.Row("CERTIFICATE", "KEY", "PHASE", "EXPIRES IN", "REPLACED IN")
	for _, k := range r.GetKeys() {
		if !slices.ContainsFunc(r.GetKeys(), func(issuer *pb.CAKey) bool { return issued(issuer, k) }) {
			showTree(p, r.GetKeys(), k, "", "", now) // k has no issuer, so it starts a tree
		}
	}
	p.Gap()
	s := r.GetSettings()
	span := func(d *durationpb.Duration) string { return brief.Span(d.AsDuration()) }
	p.Line("lifetimes: root %s, CA %s (replaced every %s), replica %s, workload %s",
		span(s.GetRoot()), span(s.GetIntermediate()), span(s.GetEvery()), span(s.GetLeaf()), span(s.GetWorkload()))
	if s.GetWorkload().AsDuration() < time.Hour {
		p.Line("pods with a certificate from the kubelet get at least 1h, the shortest lifetime that Kubernetes accepts")
	}
	for _, k := range r.GetKeys() {
		if k.GetUpstream() != "" {
			p.Line("root %.12s is certified by %s, which expires in %s", k.GetId(), k.GetUpstream(), brief.Span(k.GetUpstreamNotAfter().AsTime().Sub(now)))
		}
	}
	if s.GetIssuer() != "" {
		p.Line("issuer of JWT SVIDs: %s", s.GetIssuer())
	}
	if len(s.GetBlocked()) > 0 {
		p.Line("blocked: %s", strings.Join(s.GetBlocked(), "; "))
	}
	if r.GetPaused() {
		p.Line("paused; to continue, run in the authority region %s: federator ca resume", r.GetAuthorityRegion())
	}
	showProgress(p, r.GetProgress(), now)
	for _, note := range r.GetNotes() {
		p.Line("%s", note)
	}
}

// issued reports whether issuer signed k. It also compares their levels, so that a malformed
// response cannot form a cycle.
func issued(issuer, k *pb.CAKey) bool {
	issuerLevel, hasIssuer := map[string]string{"leaf": "intermediate", "intermediate": "root"}[k.GetLevel()]
	return hasIssuer && issuer.GetLevel() == issuerLevel && k.GetIssuer() == issuer.GetId()
}

// showTree prints k and the keys that it issued. branch is the prefix of k's row, and indent that of the rows below it.
func showTree(p *output.Printer, all []*pb.CAKey, k *pb.CAKey, branch, indent string, now time.Time) {
	labels := map[string]string{"spare": "spare root", "intermediate": "CA of ", "leaf": "replica ", "jwt": "JWT key of "}
	name := cmp.Or(labels[k.GetLevel()], k.GetLevel()) + k.GetOf()
	phase := k.GetPhase()
	if k.GetLevel() == "spare" && phase == "active" {
		phase = "ready"
	}
	var replacedIn, expiresIn string
	if k.GetReplaceAt() != nil {
		replacedIn = brief.Span(k.GetReplaceAt().AsTime().Sub(now))
	}
	if k.GetNotAfter() != nil {
		expiresIn = brief.Span(k.GetNotAfter().AsTime().Sub(now))
	}
	p.Row(branch+name, fmt.Sprintf("%.12s", k.GetId()), phase, expiresIn, replacedIn)
	children := slices.DeleteFunc(slices.Clone(all), func(child *pb.CAKey) bool { return !issued(k, child) })
	for i, child := range children {
		if i == len(children)-1 {
			showTree(p, all, child, indent+"└─ ", indent+"   ", now)
		} else {
			showTree(p, all, child, indent+"├─ ", indent+"│  ", now)
		}
	}
}

func showProgress(p *output.Printer, progress *pb.RotationProgress, now time.Time) {
	heading := "waiting for"
	switch age := now.Sub(progress.GetTime().AsTime()); {
	case progress == nil:
		p.Line("waiting for: unknown, the authority region has not reported yet")
		return
	case age > staleProgress:
		heading += fmt.Sprintf(" (as reported by the authority region %s ago)", brief.Span(age))
	}
	if len(progress.GetWaits()) == 0 {
		p.Line("%s: nobody", heading)
	} else {
		p.Line("%s:", heading)
	}
	for _, w := range progress.GetWaits() {
		p.Line("  %s", w.GetText())
	}
	for _, w := range progress.GetAffected() {
		p.Line("affected by a taint: %s", w.GetText())
	}
}
