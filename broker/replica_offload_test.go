package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// TestCompactFreesKeysWhileASnapshotIsOverdue deletes a key policy on a node that applies no
// further entries and cannot move its backlog to disk.
func TestCompactFreesKeysWhileASnapshotIsOverdue(t *testing.T) {
	const messages, keyBytesMin = 30_000, 50
	policy := backlog.Policy{After: time.Second, MemoryBytes: 1}
	r := &replica{state: fsm.New(fsm.Options{}), files: new(backlog.Files), policy: policy}
	origin, channel := command.Origin{Node: "n1", Boot: 1}, command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
	apply := func(items ...[]byte) { r.state.Apply(r.state.Applied()+1, command.AppendEntry(nil, 1, items)) }
	apply(command.AppendFeatureLevel(nil, feature.Level4), command.AppendOriginOpen(nil, origin))

	keys := content.Table{{Name: "key-from", Value: "routing-key"}}
	batch := (&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}).Append(nil)
	batch = (&command.OpenChannel{Ref: channel}).Append(batch)
	batch = (&command.DeclareQueue{Ref: channel, Name: "q", Durable: true}).Append(batch)
	batch = (&command.Bind{Ref: channel, Source: "amq.fanout", Destination: "q"}).Append(batch)
	batch = (&command.PutPolicy{VHost: "/", Name: "p", Pattern: "q", Definition: keys.Append(nil)}).Append(batch)
	properties := new(content.Properties).Append(nil)
	publish := command.Publish{Ref: channel, Exchange: []byte("amq.fanout"), Properties: properties}
	for i := range messages {
		publish.RoutingKey = fmt.Append(nil, i)
		batch = publish.Append(batch)
	}
	apply(command.AppendBatch(nil, origin, 1, batch))
	apply(command.AppendBatch(nil, origin, 2, (&command.DeletePolicy{VHost: "/", Name: "p"}).Append(nil)))
	if !r.policyLocked().Flooded(r.state.Stats(), r.saved) {
		t.Fatal("no snapshot is overdue")
	}

	before := r.memoryBytes()
	for r.compact() {
	}
	if freed := before - r.memoryBytes(); freed < messages*keyBytesMin {
		t.Errorf("compaction freed %d bytes, want at least %d", freed, messages*keyBytesMin)
	}
}
