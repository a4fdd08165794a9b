package node

import (
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

func TestExplainShortage(t *testing.T) {
	for _, c := range []struct {
		shortage      broker.MemoryShortage
		cause, remedy string
	}{{
		broker.MemoryShortage{Policy: &fsm.KeyPolicyView{
			VHost: "/", Name: "order", Queues: []string{"a", "b", "c", "d", "e", "f", "g"}, Keys: 900, Unkeyed: 100,
		}},
		"policy 'order' in vhost '/' has created 900 keys, with 100 messages still to be indexed, " +
			"in the queues 'a', 'b', 'c', 'd', 'e' and 2 more",
		"triagemq policy delete --vhost / order",
	}, {
		broker.MemoryShortage{Policy: &fsm.KeyPolicyView{
			VHost: "my shop", Name: "-x", Operator: true, Queues: []string{"a"}, Keys: 1,
		}},
		"operator-policy '-x' in vhost 'my shop' has created 1 key, with 0 messages still to be indexed, " +
			"in the queues 'a'",
		"triagemq operator-policy delete --vhost 'my shop' -- '-x'",
	}, {
		broker.MemoryShortage{
			Messages: 500, Longest: []fsm.ObjectName{{VHost: "/", Name: "a"}, {VHost: "shop", Name: "b"}},
		},
		"the queues hold 500 messages; the longest are 'a' in vhost '/', 'b' in vhost 'shop'",
		"consume or purge some of these messages",
	}} {
		cause, remedy := explainShortage(c.shortage)
		if cause != c.cause {
			t.Errorf("cause = %s\nwant %s", cause, c.cause)
		}
		if remedy != c.remedy {
			t.Errorf("remedy = %s\nwant %s", remedy, c.remedy)
		}
	}
}
