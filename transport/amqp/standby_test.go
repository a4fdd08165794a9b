package amqp

import (
	"reflect"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// serverProperties begins a handshake.
func (p *peer) serverProperties() content.Table {
	p.send([]byte(wire.ProtocolHeader))
	_, arguments := p.await(wire.IDConnectionStart)
	var start wire.ConnectionStart
	if err := start.Decode(arguments); err != nil {
		p.t.Fatal(err)
	}
	properties, _, err := content.DecodeTable(start.ServerProperties)
	if err != nil {
		p.t.Fatal(err)
	}
	return properties
}

func TestAnInactiveNodeNamesSitesOnlyAfterALogin(t *testing.T) {
	b := newFakeBroker()
	b.accepting, b.inactive = make(chan struct{}), &broker.InactiveError{Site: "west", ActiveSite: "east"}
	s := serve(t, b, testConfig())
	for password, reason := range map[string]string{"guest": b.inactive.Error(), "wrong": b.inactive.Brief()} {
		p := &peer{t: t, conn: dial(t, s), in: wire.NewReader()}
		if inactive, _ := p.serverProperties().Get("inactive"); inactive != true {
			t.Errorf("the server property inactive is %v, want true", inactive)
		}
		login := &wire.ConnectionStartOk{Mechanism: "PLAIN", Response: []byte("\x00guest\x00" + password)}
		p.send(wire.AppendMethod(nil, 0, login))
		p.await(wire.IDConnectionTune)
		p.send(wire.AppendMethod(nil, 0, &wire.ConnectionTuneOk{ChannelMax: 1, FrameMax: wire.FrameMinMax}))
		p.send(wire.AppendMethod(nil, 0, &wire.ConnectionOpen{VirtualHost: "/"}))
		_, arguments := p.await(wire.IDConnectionClose)
		var closed wire.ConnectionClose
		if err := closed.Decode(arguments); err != nil {
			t.Fatal(err)
		}
		if closed.ReplyCode != 320 {
			t.Errorf("password %s: the reply code is %d, want 320", password, closed.ReplyCode)
		}
		if want := "CONNECTION_FORCED - " + reason; closed.ReplyText != want {
			t.Errorf("password %s: the reply text is %q, want %q", password, closed.ReplyText, want)
		}
	}
}

func TestServerPropertiesNameSupersededClusters(t *testing.T) {
	b, config := newFakeBroker(), testConfig()
	b.layout.Forks = []replicated.Fork{{Cluster: "first"}, {Cluster: "second"}}
	config.ClusterID = func() string { return "third" }
	p := &peer{t: t, conn: dial(t, serve(t, b, config)), in: wire.NewReader()}
	properties := p.serverProperties()
	want := map[string]any{"cluster_id": "third", "supersedes": content.Array{"first", "second"}, "inactive": nil}
	for name, value := range want {
		if got, _ := properties.Get(name); !reflect.DeepEqual(got, value) {
			t.Errorf("the server property %s is %v, want %v", name, got, value)
		}
	}
}
