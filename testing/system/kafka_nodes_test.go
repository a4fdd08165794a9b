package system

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/testing/harness"
)

// kafkaBrokers asks one node for the brokers, and returns them as "n1 at host:port".
func kafkaBrokers(ctx context.Context, n *harness.Node) (brokers []string, err error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	for _, b := range response.Brokers {
		brokers = append(brokers, fmt.Sprintf("n%d at %s:%d", b.NodeID, b.Host, b.Port))
	}
	return brokers, nil
}

// awaitKafkaBrokers waits until each of the nodes lists exactly these nodes in its metadata.
func awaitKafkaBrokers(t *testing.T, nodes ...*harness.Node) {
	t.Helper()
	var want []string
	for _, n := range nodes {
		want = append(want, n.Name+" at "+n.Kafka)
	}
	ctx, began := within(t, time.Minute), time.Now()
	for _, n := range nodes {
		check(t, harness.Poll(ctx, func() error {
			got, err := kafkaBrokers(ctx, n)
			if err == nil && !slices.Equal(got, want) {
				err = fmt.Errorf("%s lists %v, want %v", n.Name, got, want)
			}
			return err
		}))
	}
	t.Logf("%d nodes were listed after %v", len(nodes), time.Since(began))
}

func TestKafkaMetadataListsTheNodesThatServe(t *testing.T) {
	t.Parallel()
	c := harness.StartConfig(t, harness.Config{Nodes: 3, Kafka: true})
	awaitKafkaBrokers(t, c.Nodes...)
	leader := must(c.AwaitLeader(within(t, time.Minute)))(t)
	check(t, leader.Send(within(t, time.Minute), "GET", "/api/health/checks/protocol-listener/kafka", nil))

	leader.Kill()
	others := c.Others(leader)
	awaitKafkaBrokers(t, others...)
	check(t, leader.Start())
	awaitKafkaBrokers(t, c.Nodes...)

	others[0].Pause()
	awaitKafkaBrokers(t, c.Others(others[0])...)

	// Without a quorum, the last node must not keep its clients from looking elsewhere.
	client := must(kgo.NewClient(kgo.SeedBrokers(leader.Kafka)))(t)
	defer client.Close()
	ctx := within(t, time.Minute)
	ping := func() error {
		_, err := client.SeedBrokers()[0].Request(ctx, kmsg.NewPtrDescribeClusterRequest())
		return err
	}
	check(t, harness.Poll(ctx, ping))
	others[0].Kill()
	others[1].Kill()
	check(t, harness.Poll(ctx, func() error {
		if ping() == nil {
			return fmt.Errorf("%s still answers", leader.Name)
		}
		return ctx.Err() // A request also fails when the test's time is up.
	}))
}
