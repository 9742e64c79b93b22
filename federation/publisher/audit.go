package publisher

import (
	"context"
	"strings"
	"time"

	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/source"
)

const (
	// fileOrigin is the [Feed.Origin] of the services file.
	fileOrigin = "file"
	// maxNamed is how many services a message names before it counts the rest.
	maxNamed     = 10
	auditTimeout = 5 * time.Second
)

// Difference names the services in which a source differs from what is published.
type Difference struct{ Withdrawn, Changed, Added []string }

func summarize(changes source.Changes, published setsByService) (d Difference) {
	for _, key := range changes.Deletes {
		d.Withdrawn = append(d.Withdrawn, key.Service.String())
	}
	for i := range changes.Upserts {
		if name := changes.Upserts[i].Service; published[name] == nil {
			d.Added = append(d.Added, name.String())
		} else {
			d.Changed = append(d.Changed, name.String())
		}
	}
	return d
}

// String describes the difference, such as "withdraws shop/cart; adds shop/pay". It is empty if there is none.
func (d Difference) String() string {
	var parts []string
	for _, part := range []struct {
		verb  string
		names []string
	}{{"withdraws", d.Withdrawn}, {"changes", d.Changed}, {"adds", d.Added}} {
		if len(part.names) > 0 {
			parts = append(parts, part.verb+" "+brief.List(part.names, maxNamed))
		}
	}
	return strings.Join(parts, "; ")
}

// auditChange logs and audits a published change that may surprise an operator: any withdrawal of a service, and what a
// replica's services file changes when the replica takes over the cluster. Withdrawals by Kubernetes are only logged, because
// the API server has its own audit log.
func (p *Publisher) auditChange(ctx context.Context, origin string, d Difference, takeover bool) {
	action := "withdraw-services"
	detail := "the services file of replica " + p.Self.Name + " " + d.String()
	switch {
	case origin == fileOrigin && takeover && len(d.Withdrawn)+len(d.Changed) > 0:
		if len(d.Withdrawn) == 0 {
			action = "replace-services"
		}
		detail = "on taking over the cluster, " + detail
		p.Log.Warn("this replica took over its cluster, and its services file differs from what was published; make sure that every replica of the cluster has the same file",
			"cluster", p.Self.Cluster, "change", d.String())
	case len(d.Withdrawn) > 0:
		p.Log.Info("withdrew services that the source no longer lists", "cluster", p.Self.Cluster, "source", origin, "services", brief.List(d.Withdrawn, maxNamed))
		if origin != fileOrigin {
			return
		}
	default:
		return
	}
	if err := p.audit(ctx, action, detail); err != nil {
		p.Log.Warn("could not write the audit entry for a change of services", "cluster", p.Self.Cluster, "error", err)
	}
}

// audit writes an audit entry. It has its own deadline, since a large change may have used up that of ctx.
func (p *Publisher) audit(ctx context.Context, action, detail string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditTimeout)
	defer cancel()
	return p.Ledger.Audit(ctx, action, p.Self.Cluster, detail)
}
