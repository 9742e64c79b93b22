package dns

import (
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

// doubtedRegion is in doubt until its channel is closed.
type doubtedRegion struct {
	ended chan struct{}
	uses  atomic.Int32
}

func (r *doubtedRegion) Use(catalog.ServiceName) { r.uses.Add(1) }

func (r *doubtedRegion) Doubt(_ catalog.ServiceName, takesDetours bool) <-chan struct{} {
	if !takesDetours {
		return nil
	}
	select {
	case <-r.ended:
		return nil
	default:
		return r.ended
	}
}

const remoteName = "remote.shop.svc.clusterset.local."

// withEuropeInDoubt adds shop/remote, which runs in eu-central and has a backup in asia-east.
func withEuropeInDoubt(t *testing.T) (*fixture, *doubtedRegion, func(*Config)) {
	f, europe := newFixture(t), &doubtedRegion{ended: make(chan struct{})}
	remote := catalog.ServiceName{Namespace: "shop", Name: "remote"}
	f.upsert("eu-central", set("eu-central-1", remote, ep("10.2.9.1", "a")))
	f.upsert("asia-east", set("asia-east-1", remote, ep("10.3.9.1", "a")))
	f.upsert("us-west", object(catalog.KindPolicy, "shop/remote", `{"regionOrder":["eu-central"]}`))
	calm := &doubtedRegion{ended: make(chan struct{})}
	close(calm.ended)
	return f, europe, func(c *Config) {
		c.Watch = func(region string) Region {
			if region == "eu-central" {
				return europe
			}
			return calm
		}
	}
}

func TestOnlyAnAnswerThatCouldChangeWaits(t *testing.T) {
	for _, tt := range []struct {
		name, client string
		wait         time.Duration
	}{
		{remoteName, "10.1.0.9", maxWait},
		{remoteName, "10.2.0.9", 0}, // the client's own region
		{"checkout.shop.svc.clusterset.local.", "10.1.0.9", 0},
		{"catalog.shop.svc.clusterset.local.", "10.1.0.9", 0}, // it runs only in eu-central
		{"remote.shop.svc.eu-central.region.clusterset.local.", "10.1.0.9", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, _, watch := withEuropeInDoubt(t)
			s, began := f.server(watch), time.Now()
			query := new(mdns.Msg).SetQuestion(tt.name, mdns.TypeA)
			response := s.await(t.Context(), func(w *worker) []byte {
				return w.answerMessage(query, peer{from: netip.MustParseAddr(tt.client)}, nil)
			})
			if waited := time.Since(began); waited != tt.wait || len(unpack(t, response).Answer) == 0 {
				t.Errorf("%s for %s: got %v after %v, want addresses after %v", tt.name, tt.client, unpack(t, response), waited, tt.wait)
			}
		})
	}
}

func TestWaitingQueryGetsTheOutcomeOfTheDoubt(t *testing.T) {
	for _, network := range []string{"udp", "tcp"} {
		for want, end := range map[string]func(*fixture, *doubtedRegion){
			"10.2.9.1": func(_ *fixture, europe *doubtedRegion) { close(europe.ended) },
			"10.3.9.1": func(f *fixture, _ *doubtedRegion) {
				f.cat.SetDetours(map[string]catalog.Detour{"eu-central": {Around: true}})
			},
		} {
			f, europe, watch := withEuropeInDoubt(t)
			s := f.run(watch)
			go func() {
				for s.waiting.count.Load() == 0 && t.Context().Err() == nil {
					time.Sleep(time.Millisecond)
				}
				end(f, europe)
			}()
			answer := exchange(t, network, remoteName, mdns.TypeA, s.Addr()[0]).Answer
			if len(answer) != 1 || !strings.HasSuffix(answer[0].String(), want) || europe.uses.Load() == 0 {
				t.Errorf("%s: got %v, want %s", network, answer, want)
			}
		}
	}
}

func TestServiceThatTakesNoDetourDoesNotWait(t *testing.T) {
	for _, setting := range []string{`"fixedOrder":true`, `"failback":{"manual":true}`} {
		synctest.Test(t, func(t *testing.T) {
			f, europe, watch := withEuropeInDoubt(t)
			f.upsert("us-west", object(catalog.KindPolicy, "shop/remote", `{"regionOrder":["eu-central"],`+setting+`}`))
			s := f.server(watch)
			began := time.Now()
			s.await(t.Context(), func(w *worker) []byte {
				return w.answer(packQuery(t, remoteName, typeA), peer{from: netip.MustParseAddr("10.1.0.9")}, nil)
			})
			if waited := time.Since(began); waited != 0 || europe.uses.Load() == 0 {
				t.Errorf("%s: waited for %v with %d uses of the region, want no wait and a use", setting, waited, europe.uses.Load())
			}
		})
	}
}

// The client closes its side after the last query, and still gets every answer.
func TestWaitingQueryDoesNotBlockItsTCPConnection(t *testing.T) {
	f, europe, watch := withEuropeInDoubt(t)
	conn, err := mdns.Dial("tcp", f.run(watch).Addr()[0].String())
	must.OK(t, err)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(30 * time.Second))
	for _, name := range []string{remoteName, svc} {
		must.OK(t, conn.WriteMsg(new(mdns.Msg).SetQuestion(name, mdns.TypeA)))
	}
	must.OK(t, conn.Conn.(*net.TCPConn).CloseWrite())
	for _, want := range []string{svc, remoteName} {
		response, err := conn.ReadMsg()
		must.OK(t, err)
		if response.Question[0].Name != want || len(response.Answer) == 0 {
			t.Fatalf("got %v, want the addresses of %s", response, want)
		}
		if want == svc {
			close(europe.ended)
		}
	}
}
