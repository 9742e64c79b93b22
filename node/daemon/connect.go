package daemon

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"github.com/spiffe/go-spiffe/v2/spiffetls/tlsconfig"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/svid"
)

// connectTimeout limits one attempt to find a replica, and to get a certificate from it.
const connectTimeout = 15 * time.Second

// Connector finds the replicas of the daemon's cluster. It gets a certificate as any pod does, and connects to their xDS port.
// Each certificate names only the service account, so the stream carries the pod's token too, which is bound to its node.
type Connector struct {
	Client kubernetes.Interface
	// Namespace is that of the replicas, and TokenFile has the pod's projected token.
	Namespace, TokenFile string

	// settings are the last that were read, for the time in which the API server does not answer.
	settings map[string]string
}

// Connect is for [Config.Connect].
func (c *Connector) Connect(ctx context.Context) (Stream, error) {
	limited, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if config, err := c.Client.CoreV1().ConfigMaps(c.Namespace).Get(limited, kubenames.TrustConfigMap, metav1.GetOptions{}); err == nil {
		c.settings = config.Data
	} else if c.settings == nil {
		return nil, fmt.Errorf("read the settings that the replicas publish once they have joined: %w", err)
	}
	token, err := os.ReadFile(c.TokenFile)
	if err != nil {
		return nil, err
	}
	request, err := c.request(limited, strings.TrimSpace(string(token)))
	if err != nil {
		return nil, err
	}
	issued, err := (&enroll.Joiner{Now: time.Now, Timeout: 3 * time.Second}).FetchSVID(limited, request)
	if err != nil {
		return nil, fmt.Errorf("get a certificate: %w", err)
	}
	domain, err := spiffeid.TrustDomainFromString(request.ID.TrustDomain)
	if err != nil {
		return nil, err
	}
	config := tlsconfig.TLSClientConfig(x509bundle.FromX509Authorities(domain, issued.Roots), tlsconfig.AdaptMatcher(func(peer spiffeid.ID) error {
		if id, err := identity.ParseIDString(peer.String()); err != nil || id.Kind != identity.Replica || id.Region != request.Region {
			return fmt.Errorf("expected a replica of %s, found %s", request.Region, peer)
		}
		return nil
	}))
	config.Certificates = []tls.Certificate{{Certificate: issued.Chain, PrivateKey: request.Key}}
	host, _, _ := net.SplitHostPort(issued.Address) // that replica has just proven to be one of the cluster
	_, port, _ := net.SplitHostPort(c.settings["FEDERATOR_XDS"])
	conn, err := grpc.NewClient("passthrough:///"+net.JoinHostPort(host, port), grpc.WithTransportCredentials(credentials.NewTLS(config)),
		grpc.WithNoProxy(), grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64<<20)))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return nodespb.NewNodesClient(conn).Follow(metadata.AppendToOutgoingContext(ctx, kubenames.NodeTokenHeader, request.Token))
}

func (c *Connector) request(ctx context.Context, token string) (r enroll.SVIDRequest, err error) {
	r = enroll.SVIDRequest{
		ID:      identity.WorkloadID(c.settings["FEDERATOR_TRUST_DOMAIN"], kubenames.NodeDaemonNamespace, kubenames.NodeDaemon),
		Region:  c.settings["FEDERATOR_REGION"],
		Cluster: c.settings["FEDERATOR_CLUSTER"],
		Token:   token,
	}
	for text := range strings.SplitSeq(c.settings["FEDERATOR_PINS"], ",") {
		pin, err := identity.ParseKeyID(text)
		if err != nil {
			return r, err
		}
		r.Pins = append(r.Pins, pin)
	}
	if r.Key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return r, err
	}
	r.Addresses, err = svid.Agents(ctx, net.DefaultResolver.LookupHost, mathrand.Shuffle, []string{c.settings["FEDERATOR_AGENTS"]})
	return r, err
}
