package broker

import "testing"

func TestKafkaClientsAreSentOnlyToListenersThatServe(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		serving, closed := KafkaAddrs{Plain: "n2:9092"}, KafkaAddrs{Plain: "n3:9092"}
		c.nodes[1].node.ServeKafka(serving, func() bool { return true })
		c.nodes[2].node.ServeKafka(closed, func() bool { return false })
		nodes := c.nodes[0].node.KafkaNodes(t.Context())
		for i, want := range []KafkaAddrs{{}, serving, {}} {
			if got := nodes[i]; !got.Answered || got.Addrs != want {
				t.Errorf("KafkaNodes() has %+v, want an answer with %+v", got, want)
			}
		}
		if got := c.nodes[2].node.OwnDetails().Kafka; got != closed {
			t.Errorf("an operator sees the listeners %+v, want %+v", got, closed)
		}
	})
}
