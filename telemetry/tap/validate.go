package tap

import (
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/tappb"
)

// The limits of a request.
const (
	MaxDuration = 10 * time.Minute
	MaxRate     = 1000
)

// Validate checks a request. Its errors name the flags of "federator tap".
func Validate(r *tappb.WatchRequest) error {
	_, err := catalog.ParseServiceName(r.GetService())
	if namespace, all := strings.CutSuffix(r.GetService(), "/*"); all {
		err = catalog.ValidateLabel("namespace", namespace)
	}
	if err != nil {
		return err
	}
	caller, path := r.GetCaller(), r.GetPathPrefix()
	switch duration := r.GetDuration().AsDuration(); {
	case duration < time.Second || duration > MaxDuration:
		return fmt.Errorf("--duration %s: expected 1s to 10m", duration)
	case r.GetMaxRate() < 1 || r.GetMaxRate() > MaxRate:
		return fmt.Errorf("--max-rate %d: expected 1 to %d", r.GetMaxRate(), MaxRate)
	case r.GetSide() != "" && r.GetSide() != Client && r.GetSide() != Server:
		return fmt.Errorf("--side %.20q: expected %s or %s", r.GetSide(), Client, Server)
	case len(caller) > maxText || len(path) > maxText || len(r.GetMethod()) > 32:
		return fmt.Errorf("expected at most %d bytes for --caller and --path, and 32 for --method", maxText)
	case caller != "" && (!strings.Contains(caller, "/") || strings.Contains(caller, "*")):
		return fmt.Errorf("--caller %q: expected NAMESPACE/SERVICEACCOUNT or a SPIFFE ID, without wildcards", caller)
	case path != "" && (path[0] != '/' || strings.ContainsAny(path, "*?")):
		return fmt.Errorf("--path %q: expected the start of a path, such as /api/, without wildcards or a query", path)
	}
	return nil
}
