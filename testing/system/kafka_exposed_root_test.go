//go:build root

package system

import (
	"encoding/binary"
	"io"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func kafkaRequest(version int16, request kmsg.Request) []byte {
	request.SetVersion(version)
	return kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)
}

// kafkaFetch returns a request that names partition 0 of a topic the given number of times.
func kafkaFetch(topic string, mentions int, waitMillis int32) []byte {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 50 << 20
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MinBytes = waitMillis, 1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: topic}}
	for range mentions {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, partition)
	}
	return kafkaRequest(12, request)
}

// sendKafka sends the same bytes on many connections, which stay open until the test ends. It reads
// the responses only if read is set. The node may refuse or close any of the connections.
func (e *exposedNode) sendKafka(t *testing.T, clients int, input []byte, read bool) {
	greeting := kafkaRequest(0, kmsg.NewPtrDescribeClusterRequest())
	receive := func(conn net.Conn) error {
		var size uint32
		if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
			return err
		}
		_, err := io.CopyN(io.Discard, conn, int64(size))
		return err
	}
	var all sync.WaitGroup
	logins := make(chan struct{}, 100) // stays below the limit on concurrent logins
	for range clients {
		logins <- struct{}{}
		all.Go(func() {
			conn, err := net.Dial("tcp", e.Kafka)
			if err == nil {
				t.Cleanup(func() { conn.Close() })
				conn.SetDeadline(time.Now().Add(15 * time.Second))
				conn.Write(greeting)
				err = receive(conn)
			}
			<-logins
			if err != nil {
				return
			}
			conn.Write(input)
			if read {
				receive(conn)
			}
		})
	}
	all.Wait()
}

func TestKafkaPortOfASmallNode(t *testing.T) {
	e := startExposedNode(t)
	options := []kgo.Opt{
		kgo.SeedBrokers(e.Kafka), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	produce := func(t *testing.T, topic string, records int) {
		client := must(kgo.NewClient(options...))(t)
		defer client.Close()
		for range records {
			record := &kgo.Record{Topic: topic, Value: make([]byte, 900<<10)}
			if err := client.ProduceSync(within(t, time.Minute), record).FirstErr(); err != nil {
				t.Error(err)
			}
		}
	}
	produce(t, "full", 20)
	create := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("empty")}}}
	e.sendKafka(t, 1, kafkaRequest(3, create), true)

	e.during(t, "waiting fetches", func(t *testing.T) { e.sendKafka(t, 5000, kafkaFetch("empty", 100, 5000), true) })
	e.during(t, "large waiting fetches", func(t *testing.T) {
		e.sendKafka(t, 50, kafkaFetch("empty", 30_000, 2000), true)
	})
	e.during(t, "many topics", func(t *testing.T) {
		request := kmsg.NewPtrMetadataRequest()
		for i := range 140_000 {
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(strconv.FormatInt(int64(i), 36))})
		}
		e.sendKafka(t, 30, kafkaRequest(9, request), true)
	})
	e.during(t, "many empty elements", func(t *testing.T) {
		request := &kmsg.FetchRequest{Topics: make([]kmsg.FetchRequestTopic, 340_000)}
		e.sendKafka(t, 30, kafkaRequest(12, request), true)
	})
	e.during(t, "large requests", func(t *testing.T) {
		partitions := []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, 30<<20)}}
		request := &kmsg.ProduceRequest{Acks: 1, Topics: []kmsg.ProduceRequestTopic{{Topic: "full", Partitions: partitions}}}
		e.sendKafka(t, 50, kafkaRequest(9, request), true)
	})
	e.during(t, "clients that do not read", func(t *testing.T) {
		e.sendKafka(t, 300, kafkaFetch("full", 1, 0), false)
		produce(t, "full", 20)
	})
	produce(t, "full", 1)
}
