package replication

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// DeltaToPB converts a delta.
func DeltaToPB(d catalog.Delta) *pb.Delta {
	out := &pb.Delta{Region: d.Region, Version: VersionToPB(d.Version)}
	for i := range d.Upserts {
		out.Upserts = append(out.Upserts, RecordToPB(&d.Upserts[i]))
	}
	for _, k := range d.Deletes {
		out.Deletes = append(out.Deletes, string(k))
	}
	return out
}
