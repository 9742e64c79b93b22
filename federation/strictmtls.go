package federation

import "github.com/federator/federator/internal/sidecar/strictmtls"

// plaintextSurveyor connects "federator mtls require" to the reports that sidecars send to the xDS port.
func (r *Replica) plaintextSurveyor() *strictmtls.Surveyor {
	s := &strictmtls.Surveyor{Members: r.members, Catalog: r.catalog, Connect: r.peers.Client, Log: &r.xds.Plaintext.Table}
	if r.xds.Local != nil {
		s.Cluster = &strictmtls.Cluster{
			Directory: r.xds.Local,
			Namespace: r.names.namespace,
			Describe:  r.kube.DescribePod,
		}
	}
	return s
}
