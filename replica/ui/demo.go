package ui

import (
	"context"
	"encoding/json"
	"time"
)

// Demo is the federation of "federator dev".
type Demo interface {
	// Regions returns nothing while the demo is starting.
	Regions(context.Context) []DemoRegion
	// SetRegion kills or restores the replicas and the endpoints of a region.
	SetRegion(name string, running bool) error
	// SetEndpoint makes the health checks of a demo endpoint pass or fail.
	SetEndpoint(ctx context.Context, address string, healthy bool) error
}

// DemoRegion is a region of a [Demo], with the endpoints that the page offers to fail.
type DemoRegion struct {
	Name      string         `json:"name"`
	Running   bool           `json:"running"`
	Endpoints []DemoEndpoint `json:"endpoints"`
}

// DemoEndpoint is an endpoint of a [DemoRegion].
type DemoEndpoint struct {
	Service string `json:"service"`
	Address string `json:"address"`
	Healthy bool   `json:"healthy"`
}

// demoSource does not need the agent, so that the last region can be restored after it was killed.
func (s *Server) demoSource(ctx context.Context, publish func([]byte)) error {
	return repeat(400*time.Millisecond, func(ctx context.Context) ([]byte, error) {
		regions := []DemoRegion{}
		if s.config.Demo != nil {
			regions = append(regions, s.config.Demo.Regions(ctx)...)
		}
		return json.Marshal(map[string]any{"regions": regions})
	})(ctx, publish)
}

func (s *Server) demoCall(ctx context.Context, body []byte) ([]byte, error) {
	var request struct {
		Region, Endpoint string
		Up               bool
	}
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, err
	}
	if request.Endpoint != "" {
		return nil, s.config.Demo.SetEndpoint(ctx, request.Endpoint, request.Up)
	}
	return nil, s.config.Demo.SetRegion(request.Region, request.Up)
}
