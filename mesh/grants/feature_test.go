package grants

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
)

// proposals is the Raft of an empty region. It keeps the objects that it is asked to write.
type proposals struct{ objects []*catalog.Object }

func (*proposals) Read(read func(*state.State)) { read(state.NewState()) }

func (*proposals) Meta() state.Meta { return state.Meta{} }

func (p *proposals) Propose(_ context.Context, _ state.Meta, cmd state.Command) (state.Result, error) {
	put := cmd.(*state.PutObject)
	p.objects = append(p.objects, &catalog.Object{ObjectKey: put.ObjectKey, Spec: put.Spec, Version: catalog.ObjectVersion{Region: "west"}})
	return state.Result{}, nil
}

// pods may call only the service api.
type pods struct {
	sidecar.Directory
	listed bool
}

func (p pods) Ready() bool { return p.listed }

func (pods) Egress(string) sidecar.Egress {
	return sidecar.Egress{Enforced: &sidecar.EgressRules{Services: []string{"api"}}}
}

func TestTheWriterOfAClusterPublishesWhatItsPodsMayCall(t *testing.T) {
	c := catalog.New("west", "west")
	exit := &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: gateway.StoredAs, Name: "exit"},
		Spec:      []byte(`{"namespaces":["shop"],"regions":[{"name":"east","exitAddresses":["203.0.113.7"]}]}`),
		Version:   catalog.ObjectVersion{Generation: 1, HLC: time.Now().UnixNano(), Region: "west"},
	}
	snapshot := catalog.Snapshot{Region: "west", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{{Object: exit}}}
	if err := c.Reset(snapshot, time.Now()); err != nil {
		t.Fatal(err)
	}
	var objects []*external.Object
	for _, name := range []traffic.Name{{Namespace: "shop", Name: "api"}, {Namespace: "shop", Name: "db"}, {Namespace: "bank", Name: "api"}} {
		spec := external.Spec{Hosts: []string{name.Name + ".example"}, Ports: []external.Port{{Port: 443, Protocol: external.TLS}}, Via: "exit"}
		origin := traffic.Origin{Kind: external.Kind, Cluster: "west-1", Namespace: name.Namespace, Name: name.Name}
		objects = append(objects, external.NewObject(origin, spec, nil))
	}
	directory := external.NewDirectory(c, "clusterset.local", nil, nil) // it does not run
	directory.SetClusterObjects(objects)
	for _, tt := range []struct {
		listed, leading bool
		want            string
	}{
		{false, true, "[]"},
		{true, false, "[]"},
		{true, true, "[{exit shop api [api.example] [443] [] []}]"},
	} {
		raft := &proposals{}
		p := &Publisher{Cluster: "west-1", External: directory, Pods: pods{listed: tt.listed}, Leading: func() bool { return tt.leading }, Raft: raft}
		err := p.publish(t.Context())
		read := Published(raft.objects, &catalog.Conditions{ClusterRegion: map[string]string{"west-1": "west"}})
		if got := fmt.Sprint(read); err != nil || got != tt.want {
			t.Errorf("%+v: got %s, %v", tt, got, err)
		}
	}
}
