package connect

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/port"
)

// trustListFile holds the signed list of the federation's CAs, in the directory of an operator's key and certificate.
const trustListFile = "trust-list.json"

// SaveOperator saves the certificate and the trust list in an operator's directory, which already holds the key.
func SaveOperator(dir string, source *identity.Source, r *pb.CreateOperatorResponse) error {
	chain, err := withRoot(r.GetChain(), r.GetRoots())
	if err != nil {
		return err
	}
	if err := source.Replace(chain); err != nil {
		return err
	}
	return files.Replace(filepath.Join(dir, trustListFile), r.GetTrustList(), 0o600)
}

// withRoot completes a chain of leaf and intermediate with its root.
func withRoot(chain, roots [][]byte) ([][]byte, error) {
	if len(chain) != 2 {
		return chain, nil
	}
	intermediate, err := identity.ParseCertificate(chain[1])
	if err != nil {
		return nil, err
	}
	for _, der := range roots {
		root, err := x509.ParseCertificate(der)
		if err == nil && intermediate.CheckSignatureFrom(root) == nil {
			return [][]byte{chain[0], chain[1], der}, nil
		}
	}
	return nil, errors.New("the agent's answer contains no root for the new certificate; try another agent")
}

func operatorCredentials(ctx context.Context, dir, address string) (credentials.TransportCredentials, error) {
	if _, err := os.Stat(filepath.Join(dir, trustListFile)); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s holds no operator's certificate; create one with \"federator operator create NAME --role ROLE\"", dir)
	}
	source, err := identity.OpenSource(dir)
	if err != nil {
		return nil, err
	}
	id, err := source.ID()
	if err != nil {
		return nil, err
	}
	if !source.Valid(time.Now()) {
		return nil, fmt.Errorf("the certificate of %s in %s expired at %s; create a new one with \"federator operator create NAME --role ROLE\"",
			id, dir, source.NotAfter().UTC().Format(time.RFC3339))
	}
	verifier, err := identity.LoadVerifier(id.TrustDomain, filepath.Join(dir, trustListFile))
	if err != nil {
		return nil, err
	}
	config := identity.TLS{Source: source, Verifier: verifier, Now: time.Now}.Client(port.GRPC, identity.AllowReplica(id.TrustDomain))
	verify := config.VerifyConnection
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		err := verify(cs)
		if err != nil && followRotations(ctx, verifier, address) {
			_ = verifier.SaveList(filepath.Join(dir, trustListFile)) // if this fails, the next command fetches the list again
			return verify(cs)
		}
		return err
	}
	return credentials.NewTLS(config), nil
}

// followRotations fetches the agent's trust list after its certificate failed verification, because the CA may have been
// rotated. It reports whether it got a newer list that a known root, or a successor of that root, has signed.
func followRotations(ctx context.Context, verifier *identity.Verifier, address string) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ReplicaTimeout)
	defer cancel()
	// If one of these calls fails, the caller reports the original handshake error.
	claims, _ := (&enroll.Joiner{Now: time.Now}).Trust(ctx, address, verifier.TrustDomain(), "")
	changed, _ := verifier.Learn(claims.List, claims.Lineage)
	return changed
}

// ReplicaTimeout limits the attempt at one address, so that an unresponsive replica leaves time to try the others.
const ReplicaTimeout = 8 * time.Second
