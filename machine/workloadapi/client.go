package workloadapi

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spiffe/go-spiffe/v2/proto/spiffe/workload"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// ErrRefused reports that the server answered, and will not issue the requested token.
var ErrRefused = errors.New("the Workload API refused the request")

// FetchToken asks a socket for a JWT SVID of this process. Without an id it is that of its first identity.
func FetchToken(ctx context.Context, socket, id string, audience []string) (string, error) {
	path, err := filepath.Abs(strings.TrimPrefix(socket, "unix:"))
	if err != nil {
		return "", err
	}
	conn, err := grpc.NewClient("unix:"+path, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	answer, err := workload.NewSpiffeWorkloadAPIClient(conn).FetchJWTSVID(metadata.AppendToOutgoingContext(ctx, header, "true"), &workload.JWTSVIDRequest{Audience: audience, SpiffeId: id})
	switch message := status.Convert(err).Message(); {
	case strings.HasPrefix(message, "connection error"):
		return "", fmt.Errorf("nothing answers at %s; start \"federator svid serve\", or pass its socket with --workload-api", path)
	case status.Code(err) == codes.PermissionDenied, status.Code(err) == codes.InvalidArgument:
		return "", fmt.Errorf("%w: %s", ErrRefused, message)
	case err != nil:
		return "", errors.New(message)
	case len(answer.GetSvids()) == 0:
		return "", fmt.Errorf("%s: expected a token, found none", path)
	}
	return answer.GetSvids()[0].GetSvid(), nil
}
