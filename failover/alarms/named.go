package alarms

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/federator/federator/internal/host/sockets"
)

// QueryNamed returns the single value of a query on the Prometheus server that has a name in a file of credentials. Its caller
// need not be trusted with a URL.
func QueryNamed(ctx context.Context, credentials, name, query string) (float64, error) {
	servers, err := readAlarmServers(credentials)
	if err != nil {
		return 0, err
	}
	i := slices.IndexFunc(servers, func(s alarmServer) bool { return s.Name == name })
	if i < 0 || name == "" {
		return 0, fmt.Errorf("no server has the name %s; add one to %s on every replica (in Kubernetes, to the Secret federator-alarms)", name,
			cmp.Or(credentials, "the file of the setting alarmCredentials"))
	}
	poller := NewPoller(slog.New(slog.DiscardHandler), "", credentials)
	defer poller.Close()
	if simulated := sockets.From(ctx); simulated != nil {
		poller.transport.DialContext = simulated.DialContext
	}
	return poller.Query(ctx, servers[i].URL, query)
}
