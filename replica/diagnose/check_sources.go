package diagnose

import (
	"strings"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/source/file"
)

var (
	codeSource = problem.Services.Declare("source", problem.Error, "Source of services cannot be read",
		problem.See("../operate/recover-source.md#a-source-cannot-be-read"))
	codeServicesFileDiffers = problem.Services.Declare("services-file-differs", problem.Warning, "Services file differs between replicas",
		problem.See("../operate/recover-source.md#the-services-files-of-a-cluster-differ"))
)

// checkLocalSources reports this replica's sources that are broken or differ from what is published. Only one replica of a
// cluster, its owner, publishes services, so such a fault would otherwise stay hidden until this replica becomes the owner.
func (v *View) checkLocalSources() (out []feature.Problem) {
	for _, s := range v.Sources {
		subject := "services file of " + v.replicaSubject()
		if s.Origin != file.SourceName {
			subject = "Kubernetes exports as read by " + v.replicaSubject()
		}
		if s.Fault != "" {
			out = append(out, feature.Problem{Code: codeSource, Subject: subject,
				Affects:  feature.OfCluster(v.Self.Cluster),
				Expected: "a source that can be read", Found: s.Fault, Since: s.Since,
				Action: "fix the services file on this replica, or its access to the Kubernetes API server; until then it cannot publish changes for cluster " + v.Self.Cluster})
			continue
		}
		p := feature.Problem{Code: codeServicesFileDiffers, Subject: subject,
			Affects:  feature.OfCluster(v.Self.Cluster),
			Expected: "the same services file on every replica of cluster " + v.Self.Cluster}
		if s.Missing {
			p.Found = "it has none, so edits of the file are ignored while it owns the cluster"
			p.Action = "copy the services file to this replica, and start its agent with --services FILE"
		} else {
			change := s.Difference.String()
			if s.Networks {
				change = strings.TrimPrefix(change+"; changes the client networks", "; ")
			}
			p.Found = "it differs from what " + v.clusterOwner() + " has published; when this replica takes over, such as after a restart of the owner, it " + change
			p.Action = "copy the correct file to every replica of the cluster; agents reload it automatically"
		}
		out = append(out, p)
	}
	return out
}

// clusterOwner names the replica that publishes this replica's cluster.
func (v *View) clusterOwner() string {
	owner := "the cluster's owner"
	for _, c := range v.Clusters {
		if c.Region == v.Self.Region && c.Name == v.Self.Cluster && c.HealthOwner != "" {
			owner = "replica " + c.HealthOwner
		}
	}
	return owner
}
