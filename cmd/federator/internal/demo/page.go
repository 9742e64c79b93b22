package demo

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/federator/federator/replica/ui"
)

// pageService is the service whose endpoints the web page offers to fail.
const pageService = "shop/checkout"

// Page serves the web page of a [Lab], and carries out what its demo buttons ask for.
type Page struct {
	URL string // opens the page

	lab    *Lab
	client *http.Client
	ready  atomic.Bool
	dials  atomic.Uint32
	// changing is held while a region is killed or restored.
	changing sync.Mutex
	stop     func()
}

// ServePage starts the web page. It may be called before [Lab.Start]: the page then waits until
// [Page.Ready] is called. Close the page before the lab.
func (l *Lab) ServePage(ctx context.Context) (*Page, error) {
	p := &Page{lab: l, client: &http.Client{Timeout: time.Second, Transport: &http.Transport{}}}
	server, err := ui.Listen(ui.Config{Dial: p.dial, AllowChanges: true, Demo: p})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Run(ctx); err != nil {
			l.Say("the web page has stopped: %v", err)
		}
	})
	p.URL = server.URL()
	p.stop = func() {
		cancel()
		serving.Wait()
	}
	return p, nil
}

// Ready tells the page that the lab has started.
func (p *Page) Ready() { p.ready.Store(true) }

// Close stops the page.
func (p *Page) Close() {
	p.stop()
	p.client.CloseIdleConnections()
}

var errStarting = errors.New("the demo is starting")

// dial connects to the running replicas in turn. It starts with eu-central, because the demo suggests killing us-west.
func (p *Page) dial(context.Context) (ui.Conn, error) {
	if !p.ready.Load() {
		return nil, errStarting
	}
	replicas := p.lab.Replicas
	for range replicas {
		earlierDials := int(p.dials.Add(1)) - 1
		r := replicas[(replicasPerRegion+earlierDials)%len(replicas)] // the offset skips us-west, which is listed first
		if p.lab.running(r.Name) {
			return grpc.NewClient("unix:"+r.Socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
		}
	}
	return nil, errors.New("no replica of the demo is running; restore a region")
}

// processesOf names a region's processes: one for each replica, and one, named after the region, for all its demo endpoints.
func (p *Page) processesOf(region string) []string {
	names := []string{region}
	for _, r := range p.lab.replicasIn(region) {
		names = append(names, r.Name)
	}
	return names
}

// Regions implements [ui.Demo]. A region runs if all of its processes do.
func (p *Page) Regions(ctx context.Context) (regions []ui.DemoRegion) {
	if !p.ready.Load() {
		return nil
	}
	for _, s := range sites() {
		exited := func(name string) bool { return !p.lab.running(name) }
		region := ui.DemoRegion{Name: s.region, Running: !slices.ContainsFunc(p.processesOf(s.region), exited)}
		for _, e := range p.lab.endpointsIn(s.region, pageService) {
			healthy := p.request(ctx, http.MethodGet, e.HealthURL) == nil
			region.Endpoints = append(region.Endpoints, ui.DemoEndpoint{Service: e.Service, Address: e.Address, Healthy: healthy})
		}
		regions = append(regions, region)
	}
	return regions
}

// SetRegion implements [ui.Demo].
func (p *Page) SetRegion(region string, running bool) error {
	if !p.ready.Load() {
		return errStarting
	}
	if len(p.lab.replicasIn(region)) == 0 {
		return fmt.Errorf("the demo has no region %.80q", region)
	}
	p.changing.Lock()
	defer p.changing.Unlock()
	if running {
		return p.restore(region)
	}
	p.lab.Say("the web page kills %s", region)
	for _, name := range p.processesOf(region) {
		p.lab.expectServing(name, false)
		p.lab.process(name).Kill()
	}
	return nil
}

func (p *Page) restore(region string) (err error) {
	l := p.lab
	l.Say("the web page restores %s", region)
	if !l.running(region) {
		err = l.startEndpoints(region)
	}
	for _, r := range l.replicasIn(region) {
		if !l.running(r.Name) {
			err = errors.Join(err, l.startAgent(r))
		}
	}
	for _, name := range p.processesOf(region) {
		l.expectServing(name, true)
	}
	return errors.Join(err, l.writeManifest())
}

// SetEndpoint implements [ui.Demo].
func (p *Page) SetEndpoint(ctx context.Context, address string, healthy bool) error {
	i := slices.IndexFunc(p.lab.Endpoints, func(e *Endpoint) bool { return e.Address == address })
	switch {
	case i < 0:
		return fmt.Errorf("the demo has no endpoint %.80q", address)
	case healthy:
		return p.request(ctx, http.MethodPost, p.lab.Endpoints[i].RecoverURL)
	}
	return p.request(ctx, http.MethodPost, p.lab.Endpoints[i].FailURL)
}

func (p *Page) request(ctx context.Context, method, url string) error {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return err
	}
	response, err := p.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %s", url, response.Status)
	}
	return nil
}
