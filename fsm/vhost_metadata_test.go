package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/group"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// tenantDriver drives a virtual host. That has the queue "q", the topic "t" with 32 partitions,
// the exchange "once", which deduplicates, and the SNS topics "sns" and "sns.fifo".
type tenantDriver struct {
	*driver
	vhost            string
	session, channel command.Ref
}

func newTenant(d *driver, vhost string, conn uint32) *tenantDriver {
	n := &tenantDriver{driver: d, vhost: vhost, session: command.Ref{Conn: conn}, channel: command.Ref{Conn: conn, Channel: 1}}
	d.apply(&command.PutVHost{Name: vhost}, &command.OpenSession{Ref: n.session, VHost: vhost})
	n.reopen()
	once := table("x-message-deduplication", true, "x-cache-ttl", int32(60_000)).Append(nil)
	n.mustAccept(
		&command.DeclareQueue{Ref: n.channel, Name: "q", Durable: true},
		&command.CreateTopic{Ref: n.session, Name: "t", Partitions: 32},
		&command.DeclareExchange{Ref: n.channel, Name: "once", Type: "fanout", Arguments: once},
		&command.CreateObject{Ref: n.session, Exchange: true, Name: "sns", Type: SNSExchangeType},
		&command.CreateObject{
			Ref: n.session, Exchange: true, Name: "sns.fifo", Type: SNSExchangeType, Attributes: stringTable(AttributeFIFOTopic, "true"),
		},
	)
	return n
}

// reopen replaces the channel, which a refusal may have closed.
func (n *tenantDriver) reopen() {
	n.channel.Incarnation++
	n.apply(&command.OpenChannel{Ref: n.channel})
}

// try applies commands, and returns the reason of the first refusal, or "".
func (n *tenantDriver) try(commands ...command.Command) (reason string) {
	n.apply(commands...)
	for _, e := range n.effects {
		switch {
		case e.Code != OK:
			return e.Text
		case e.Topic != nil && len(e.Topic.Results) > 0 && e.Topic.Results[0].Error != 0:
			return e.Topic.Results[0].Text
		case e.Group == nil:
		case e.Group.Code == group.MaxSizeReached || slices.Contains(e.Group.Codes, group.InvalidCommitSize):
			return groupRefusal
		case e.Group.Code != group.OK:
			n.t.Fatalf("a group answered with the code %d", e.Group.Code)
		}
	}
	return ""
}

// groupRefusal stands for the reason of a refusal by a group, which has only a code.
const groupRefusal = "a group has no room under max-metadata-bytes"

func (n *tenantDriver) mustAccept(commands ...command.Command) {
	n.t.Helper()
	if reason := n.try(commands...); reason != "" {
		n.t.Fatalf("%T in virtual host %s: %s", commands[0], n.vhost, reason)
	}
}

func (n *tenantDriver) mustRefuse(commands ...command.Command) {
	n.t.Helper()
	if reason := n.try(commands...); !strings.Contains(reason, command.QuotaMetadataBytes) {
		n.t.Fatalf("%T in virtual host %s has the refusal %q, want one by the quota", commands[0], n.vhost, reason)
	}
}

func (n *tenantDriver) metadata() MetadataUsage {
	quota, _ := n.state.QuotaUsage(n.vhost)
	return quota.Metadata
}

func (n *tenantDriver) usedBytes() int64 {
	usage := n.metadata()
	return usage.Total()
}

// leaveRoom sets the quota to the current usage plus the given bytes.
func (n *tenantDriver) leaveRoom(bytes int64) {
	n.mustAccept(&command.PutQuota{VHost: n.vhost, Name: command.QuotaMetadataBytes, Value: n.usedBytes() + bytes})
}

func (n *tenantDriver) publish(exchange string, headers ...any) *command.Publish {
	c := publishWithHeaders("nowhere", table(headers...))
	c.Ref, c.Exchange, c.Confirm = n.channel, []byte(exchange), 1
	return c
}

func (n *tenantDriver) numbered(producer string, number int64) *command.Publish {
	return n.publish("", content.HeaderProducerID, producer, content.HeaderProducerSeq, number)
}

func (n *tenantDriver) join(name, member string) *command.JoinGroup {
	c := joinOf(member)
	c.Ref, c.Group = n.session, name
	return c
}

func (n *tenantDriver) commit(name string, partition int, metadata string) *command.CommitGroupOffsets {
	c := groupCommitOf(uint32(partition), 0)
	c.Ref, c.Group, c.Offsets[0].Metadata = n.session, name, metadata
	return c
}

func (n *tenantDriver) produce(producer int64, sequence uint32) *command.AppendBatches {
	return &command.AppendBatches{Ref: n.session, Batches: []command.TopicBatch{sequenced(producer, 0, sequence, 1)}}
}

func (n *tenantDriver) bind(exchange, key string, arguments content.Table) *command.Bind {
	return &command.Bind{Ref: n.channel, Source: exchange, Destination: "q", Key: key, Arguments: arguments.Append(nil)}
}

func (n *tenantDriver) tx(publishes ...*command.Publish) *command.Tx {
	tx := &command.Tx{Ref: n.channel}
	for _, c := range publishes {
		c.Confirm = 0
		tx.Commands = c.Append(tx.Commands)
	}
	return tx
}

// metadataFiller creates one kind of object in one way. Most choose the shape that takes the most
// memory for its size.
type metadataFiller struct {
	record   uint8
	category kernel.Category
	name     string
	create   func(n *tenantDriver, i int, name string) []command.Command // name is unique to i
}

func manyKeyRules() (rules content.Table) {
	for i := range 480 {
		rules = append(rules, content.Field{Name: fmt.Sprint(i), Value: table("weight", int8(2))})
	}
	return rules
}

func listOf(commands ...command.Command) []command.Command { return commands }

var (
	longText = strings.Repeat("x", 20_000)

	metadataFillers = []metadataFiller{
		{record.KindQueue, kernel.Queues, "queues", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(&command.DeclareQueue{Ref: n.channel, Name: name})
		}},
		{record.KindQueue, kernel.Queues, "queues with arguments", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(&command.DeclareQueue{Ref: n.channel, Name: name, Arguments: table("note", longText[:4000]).Append(nil)})
		}},
		{record.KindQueue, kernel.Queues, "queues with rules for keys", func(n *tenantDriver, _ int, name string) []command.Command {
			arguments := table("x-key-from", "routing-key", "x-key-rules", manyKeyRules())
			return listOf(&command.DeclareQueue{Ref: n.channel, Name: name, Arguments: arguments.Append(nil)})
		}},
		{record.KindQueue, kernel.Queues, "SQS queues", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(&command.CreateObject{Ref: n.session, Name: name, Attributes: stringTable("Policy", longText)})
		}},
		{record.KindQueue, kernel.Partitions, "topics", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(&command.CreateTopic{Ref: n.session, Name: name, Partitions: 16})
		}},
		{record.KindExchange, kernel.Exchanges, "exchanges", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(&command.DeclareExchange{Ref: n.channel, Name: name, Type: "topic"})
		}},
		{record.KindExchange, kernel.Exchanges, "SNS topics", func(n *tenantDriver, _ int, name string) []command.Command {
			tags := stringTable("note", longText)
			return listOf(&command.CreateObject{Ref: n.session, Exchange: true, Name: name, Type: SNSExchangeType, Tags: tags})
		}},
		{record.KindBinding, kernel.Bindings, "direct bindings", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(n.bind("amq.direct", name, nil))
		}},
		{record.KindBinding, kernel.Bindings, "topic bindings", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(n.bind("amq.topic", name+strings.Repeat(".a", 60), nil))
		}},
		{record.KindBinding, kernel.Bindings, "headers bindings", func(n *tenantDriver, _ int, name string) []command.Command {
			var conditions content.Table
			for j := range 100 {
				conditions = append(conditions, content.Field{Name: fmt.Sprint(name, "-", j)})
			}
			return listOf(n.bind("amq.headers", "", conditions))
		}},
		{record.KindBinding, kernel.Bindings, "bindings with arrays", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(n.bind("amq.fanout", name, table("a", content.Array(slices.Repeat([]any{content.Array{}}, 600)))))
		}},
		{record.KindPolicy, kernel.Policies, "policies", func(n *tenantDriver, _ int, name string) []command.Command {
			definition := table("max-length", int32(1)).Append(nil)
			return listOf(&command.PutPolicy{VHost: n.vhost, Name: name, Pattern: "^" + name + "$", Definition: definition})
		}},
		{record.KindPolicy, kernel.Policies, "policies with large automata", func(n *tenantDriver, _ int, name string) []command.Command {
			definition := table("max-length", int32(1)).Append(nil)
			return listOf(&command.PutPolicy{VHost: n.vhost, Name: name, Pattern: "^(?!.*c.{7}$)[ab]*a[ab]{8}$", Definition: definition})
		}},
		{record.KindPolicy, kernel.Policies, "policies with rules for keys", func(n *tenantDriver, _ int, name string) []command.Command {
			definition := table("key-from", "routing-key", "key-rules", manyKeyRules()).Append(nil)
			return listOf(&command.PutPolicy{VHost: n.vhost, Name: name, Pattern: "^" + name, Definition: definition})
		}},
		{record.KindParameter, kernel.Parameters, "parameters", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(&command.PutParameter{VHost: n.vhost, Component: "c", Name: name, Value: []byte("1")})
		}},
		{record.KindSchedule, kernel.Schedules, "schedules", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(annsSchedule(func(c *command.PutSchedule) { c.VHost, c.Name, c.Body = n.vhost, name, make([]byte, 2000) }))
		}},
		{record.KindFeed, kernel.Feeds, "feeds", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(annsFeed(func(c *command.PutFeed) { c.VHost, c.Name = n.vhost, name }))
		}},
		{record.KindConsumer, kernel.Consumers, "consumers", func(n *tenantDriver, i int, name string) []command.Command {
			ref := n.channel
			ref.Channel += uint16(1 + i/10) // A refusal cancels the other consumers of its channel.
			return listOf(&command.OpenChannel{Ref: ref}, &command.Consume{Ref: ref, Queue: "q", Tag: name})
		}},
		{record.KindGroup, kernel.Groups, "groups", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(n.join(name, "a"))
		}},
		{record.KindGroup, kernel.Groups, "members", func(n *tenantDriver, i int, name string) []command.Command {
			return listOf(n.join(fmt.Sprint("g", i/20), name))
		}},
		{record.KindGroupOffset, kernel.Offsets, "offsets", func(n *tenantDriver, i int, _ string) []command.Command {
			return listOf(n.commit(fmt.Sprint(i/32), i%32, strings.Repeat("m", 64)))
		}},
		{record.KindGroupOffset, kernel.Offsets, "offsets with metadata", func(n *tenantDriver, i int, _ string) []command.Command {
			return listOf(n.commit(fmt.Sprint(i/32), i%32, longText[:4000]))
		}},
		{record.KindQueue, kernel.Offsets, "consumer names", func(n *tenantDriver, i int, _ string) []command.Command {
			offsets := []command.PartitionOffset{{Partition: uint32(i % 32)}}
			return listOf(&command.ResetOffsets{Ref: n.channel, Queue: "t", Name: fmt.Sprint(i / 32), Create: true, Offsets: offsets})
		}},
		{record.KindProducer, kernel.Producers, "numbered producers", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(n.numbered(name, SequenceWindow)) // The gap before it needs the largest bitmap.
		}},
		{record.KindProducer, kernel.Producers, "numbered producers in transactions", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(n.tx(n.numbered(name, 1), n.numbered(name, 2), n.numbered(name+"b", 1), n.numbered(name+"c", 1)))
		}},
		{record.KindBatchProducer, kernel.Producers, "Kafka producers", func(n *tenantDriver, i int, _ string) (commands []command.Command) {
			for sequence := range uint32(5) {
				commands = append(commands, n.produce(int64(i), sequence))
			}
			return commands
		}},
		{record.KindTransactionalID, kernel.Transactions, "transactional IDs", func(n *tenantDriver, _ int, name string) []command.Command {
			c := initOf(name)
			c.Ref = n.session
			return listOf(c)
		}},
		{record.KindIDWindow, kernel.DeduplicationIDs, "IDs", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(n.publish("once", content.HeaderDeduplication, name))
		}},
		{record.KindIDWindow, kernel.DeduplicationIDs, "IDs in transactions", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(n.tx(n.publish("once", content.HeaderDeduplication, name), n.publish("once", content.HeaderDeduplication, name+"b")))
		}},
		{record.KindIDWindow, kernel.DeduplicationIDs, "IDs of a FIFO topic", func(n *tenantDriver, _ int, name string) []command.Command {
			entry := command.SendEntry{GroupID: "g", DeduplicationID: name}
			return listOf(&command.Send{Ref: n.session, Topic: true, Name: "sns.fifo", Entries: []command.SendEntry{entry}})
		}},
		{record.KindAttachment, kernel.Checkpoints, "checkpoints", func(n *tenantDriver, _ int, _ string) []command.Command {
			return n.checkpointedJob(longText[:1000])
		}},
		{record.KindBatch, kernel.Batches, "batches", func(n *tenantDriver, _ int, name string) []command.Command {
			return listOf(n.publish("", content.HeaderBatch, (name + longText)[:BatchNameBytesMax]))
		}},
		{record.KindBatch, kernel.Batches, "batches in transactions", func(n *tenantDriver, _ int, name string) []command.Command {
			member := func(batch string) *command.Publish { return n.publish("", content.HeaderBatch, batch) }
			return listOf(n.tx(member(name), member(name), member(name+"b"), member(name+"c")))
		}},
	}
)

// kindsLimitedOtherwise gives the reason for each kind that max-metadata-bytes does not count.
var kindsLimitedOtherwise = map[uint8]string{
	record.KindOrigin:          "one for each node",
	record.KindVHost:           "only administrators create them",
	record.KindUser:            "only administrators create them",
	record.KindPermission:      "only administrators create them",
	record.KindTopicPermission: "only administrators create them",
	record.KindVHostDefaults:   "one for each virtual host",
	record.KindSession:         "max-connections",
	record.KindChannel:         "max-connections and the limit of channels on a connection",
	record.KindMove:            "limits.movesKept",
	record.KindReport:          "limits.reports and reportListBytesMax",
	record.KindRunningJob:      "one for each unacked message at most, and running.TextBytesMax",
	record.KindUniqueJob:       "one for each queued message at most, and limits.uniqueJobs",
	record.KindDebouncedJob:    "one for each queued message at most, and jobkey.PerVHostMax",
	record.KindAuditEntry:      "limits.auditBytes",
	record.KindSignOut:         "limits.signOutsPerUser",
	record.KindAccessKey:       "AccessKeysPerUserMax",
}

func TestEveryKindIsLimited(t *testing.T) {
	for _, kind := range objectKinds {
		filled := slices.ContainsFunc(metadataFillers, func(f metadataFiller) bool { return f.record == kind.record })
		if filled == (kindsLimitedOtherwise[kind.record] != "") {
			t.Errorf("the record %d needs a row in either metadataFillers or kindsLimitedOtherwise", kind.record)
		}
	}
}

func newLevel6Driver(t *testing.T) *driver {
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	return d
}

func liveHeapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// fill creates objects until one is refused, and returns the index of that one.
func (f *metadataFiller) fill(n *tenantDriver) (i int) {
	n.t.Helper()
	for ; i < 100_000; i++ {
		reason := n.try(f.create(n, i, fmt.Sprint("n", i))...)
		if strings.Contains(reason, command.QuotaMetadataBytes) {
			return i
		}
		if reason != "" {
			n.t.Fatalf("object %d: %s", i, reason)
		}
	}
	n.t.Fatal("the quota refuses nothing")
	return 0
}

// TestMetadataQuota measures the heap, so it must not run in parallel with other tests.
func TestMetadataQuota(t *testing.T) {
	const roomBytes = 1 << 20
	for _, f := range metadataFillers {
		t.Run(f.name, func(t *testing.T) {
			d := newLevel6Driver(t)
			busy, calm := newTenant(d, "busy", 2), newTenant(d, "calm", 3)
			busy.leaveRoom(roomBytes)
			calm.leaveRoom(roomBytes)
			usedBefore, heapBefore := busy.usedBytes(), liveHeapBytes()
			count := f.fill(busy)
			estimate, heap := busy.usedBytes()-usedBefore, liveHeapBytes()-heapBefore
			t.Logf("%d objects: %d bytes each by the estimate, and %d on the heap", count, estimate/int64(count), heap/int64(count))
			if estimate > roomBytes || estimate < roomBytes*9/10 {
				t.Errorf("the quota refused at %d bytes, want just below %d", estimate, roomBytes)
			}
			if heap > 2*estimate {
				t.Errorf("the heap grew by %d bytes, which is more than twice the estimate of %d", heap, estimate)
			}
			if usage := busy.metadata(); usage.Largest()[0] != f.category {
				t.Errorf("the usage is %v, want mainly %v", usage, f.category)
			}
			d.check()

			calm.mustAccept(f.create(calm, 0, "n0")...)
			for _, n := range []*tenantDriver{calm, busy} {
				n.reopen()
				job := n.publish("")
				job.RoutingKey = []byte("q")
				n.mustAccept(&command.PurgeQueue{Ref: n.channel, Name: "q"}, job) // Checkpoints need jobs.
				if q, _ := d.state.Queue(n.vhost, "q"); q.Ready != 1 {
					t.Errorf("virtual host %s has %d messages after a publish, want 1", n.vhost, q.Ready)
				}
			}
			busy.leaveRoom(roomBytes)
			busy.mustAccept(f.create(busy, count, fmt.Sprint("n", count))...)
		})
	}
}

// Tenants restart their applications at the quota too, and those declare everything again.
func TestAFullMetadataQuotaAllowsWhatAddsNothing(t *testing.T) {
	for _, f := range metadataFillers {
		if f.category == kernel.Consumers || f.category == kernel.Groups || f.category == kernel.Partitions ||
			f.category == kernel.Checkpoints {
			continue // These commands cannot be repeated.
		}
		t.Run(f.name, func(t *testing.T) {
			n := newTenant(newLevel6Driver(t), "busy", 2)
			n.leaveRoom(256 << 10)
			f.fill(n)
			n.reopen()
			n.leaveRoom(-1)
			n.mustAccept(f.create(n, 0, "n0")...)
		})
	}
}

func TestClientsWorkWhenOtherMetadataFillsTheQuota(t *testing.T) {
	for _, f := range metadataFillers {
		if f.category < kernel.Consumers {
			continue
		}
		t.Run(f.name, func(t *testing.T) {
			n := newTenant(newLevel6Driver(t), "busy", 2)
			for i := 0; n.usedBytes() < 1<<20; i++ {
				n.mustAccept(n.bind("amq.topic", fmt.Sprint(i, strings.Repeat(".a", 60)), nil))
			}
			n.leaveRoom(0)
			reserve := n.usedBytes() / 7
			f.fill(n)
			if used := n.metadata()[f.category]; used > reserve || used < reserve*9/10 {
				t.Errorf("%v were refused at %d bytes, want just below the reserve of %d", f.category, used, reserve)
			}
		})
	}
}

func TestAMetadataQuotaOfZeroAllowsOnlyAFewClients(t *testing.T) {
	n := newTenant(newReplicatedDriver(t, feature.Level6), "busy", 2)
	n.leaveRoom(-n.usedBytes())
	n.mustAccept(&command.Consume{Ref: n.channel, Queue: "q", Tag: "c"}, n.join("g", "a"), n.numbered("p", 1), n.produce(1, 0))
	n.mustRefuse(&command.DeclareQueue{Ref: n.channel, Name: "new"})
}

func TestChangesCountTowardTheMetadataQuota(t *testing.T) {
	policy := func(n *tenantDriver, pattern string) *command.PutPolicy {
		return &command.PutPolicy{VHost: n.vhost, Name: "p", Pattern: pattern, Definition: table("max-length", int32(1)).Append(nil)}
	}
	for name, change := range map[string]func(n *tenantDriver, text string) command.Command{
		"attributes of a queue": func(n *tenantDriver, text string) command.Command {
			return &command.SetAttributes{Ref: n.session, Name: "q", Attributes: stringTable("Policy", text)}
		},
		"overrides of a queue": func(n *tenantDriver, text string) command.Command {
			changes := table("dead-letter-routing-key", text[:min(len(text), 255)])
			return &command.OverrideQueue{Ref: n.session, Name: "q", Changes: changes.Append(nil)}
		},
		"tags of an exchange": func(n *tenantDriver, text string) command.Command {
			return &command.SetAttributes{Ref: n.session, Exchange: true, Name: "sns", Tags: stringTable("note", text)}
		},
		"settings of a topic": func(n *tenantDriver, text string) command.Command {
			return &command.ConfigureTopic{Ref: n.session, Name: "t", Config: stringTable("retention.ms", strings.Repeat("0", len(text))+"1")}
		},
		"a subscription": func(n *tenantDriver, text string) command.Command {
			c := &command.Subscribe{Ref: n.session, Topic: "sns", Queue: "q", Arguments: stringTable(SubscriptionFilter, text)}
			if old := n.state.vhosts[n.vhost].queues["q"].inbound.all(); len(old) > 0 {
				c.Replaces = old[0].serial
			}
			return c
		},
		"a policy": func(n *tenantDriver, text string) command.Command { return policy(n, "^"+text[:min(len(text), 100)]) },
		"a parameter": func(n *tenantDriver, text string) command.Command {
			return &command.PutParameter{VHost: n.vhost, Component: "c", Name: "p", Value: []byte(text)}
		},
		"a schedule": func(n *tenantDriver, text string) command.Command {
			return annsSchedule(func(c *command.PutSchedule) { c.VHost, c.Body = n.vhost, []byte(text) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newTenant(newReplicatedDriver(t, feature.Level6), "busy", 2)
			n.mustAccept(change(n, "a"))
			small := n.usedBytes()
			n.leaveRoom(0)
			n.mustAccept(change(n, "a"))
			n.mustRefuse(change(n, longText[:900]))
			n.leaveRoom(1 << 20)
			n.mustAccept(change(n, longText[:900]))
			if n.usedBytes() <= small {
				t.Errorf("the usage is still %d bytes after the object has grown", n.usedBytes())
			}
			n.leaveRoom(-small)
			n.mustAccept(change(n, "a"))
			if n.usedBytes() != small {
				t.Errorf("the usage is %d bytes after the object has shrunk again, want %d", n.usedBytes(), small)
			}
		})
	}
}

func TestPartitionsCountTowardTheMetadataQuota(t *testing.T) {
	n := newTenant(newReplicatedDriver(t, feature.Level6), "busy", 2)
	n.leaveRoom(2 * partitionBytes)
	n.mustRefuse(&command.AddPartitions{Ref: n.session, Name: "t", Total: 35})
	n.mustAccept(&command.AddPartitions{Ref: n.session, Name: "t", Total: 34})
	n.leaveRoom(queueBytes + partitionBytes/2)
	n.mustRefuse(&command.DeclareQueue{Ref: n.channel, Name: "s", Durable: true, Arguments: streamTable().Append(nil)})
	n.reopen()
	n.mustAccept(&command.DeclareQueue{Ref: n.channel, Name: "s", Durable: true})
}

func TestIDsOfQueuesCountTowardTheMetadataQuota(t *testing.T) {
	n := newTenant(newLevel6Driver(t), "busy", 2)
	for name, arguments := range map[string]content.Table{"timed": table("x-cache-ttl", int32(1000)), "untimed": nil} {
		arguments = arguments.With("x-message-deduplication", true)
		n.mustAccept(&command.DeclareQueue{Ref: n.channel, Name: name, Arguments: arguments.Append(nil)})
	}
	publish := func(n *tenantDriver, queue, id string) *command.Publish {
		c := n.publish("", content.HeaderDeduplication, id)
		c.RoutingKey = []byte(queue)
		return c
	}
	n.leaveRoom(0)
	filler := metadataFiller{create: func(n *tenantDriver, _ int, id string) []command.Command { return listOf(publish(n, "timed", id)) }}
	count := filler.fill(n)
	if q, _ := n.state.Queue(n.vhost, "timed"); q.Ready != count {
		t.Errorf("the queue has %d messages, and %d were confirmed", q.Ready, count)
	}
	n.mustAccept(publish(n, "untimed", "new")) // Such an ID leaves with its message.
	n.advance(1000)
	n.mustAccept(publish(n, "timed", "new"))
}

func TestOnlyNewProducersNeedRoomInTheMetadataQuota(t *testing.T) {
	n := newTenant(newLevel6Driver(t), "busy", 2)
	for i := range 200 { // These use up the reserve.
		n.mustAccept(n.numbered(fmt.Sprint(i), 1))
	}
	n.leaveRoom(int64(producerMemory(len("new"))))
	n.mustAccept(n.tx(n.numbered("new", 1), n.numbered("new", 2)))
	n.mustAccept(n.numbered("0", 2))
	if reason := n.try(n.numbered("newer", 1)); !strings.HasSuffix(reason, "the reserve for producers is used up") {
		t.Errorf("the refusal is %q, want one that names the reserve", reason)
	}
}

func TestProducersWithinTheirReserveAreRememberedForADay(t *testing.T) {
	n := newTenant(newLevel6Driver(t), "busy", 2)
	n.leaveRoom(0)
	n.mustAccept(n.numbered("p", 1), n.produce(1, 0))
	before := n.metadata()
	n.advance(dayMillis - 1)
	if got := n.metadata(); got != before {
		t.Errorf("the usage is %v, want %v as before", got, before)
	}
}

func TestTheBrokerAndTheOperatorCanExceedTheMetadataQuota(t *testing.T) {
	n := newTenant(newReplicatedDriver(t, feature.Level6), "busy", 2)
	n.leaveRoom(0)
	full := n.usedBytes()
	n.mustAccept(&command.PutPolicy{VHost: n.vhost, Operator: true, Name: "p", Pattern: "q", Definition: table("max-length", int32(9)).Append(nil)})
	n.mustAccept(&command.PutParameter{Name: "global", Value: []byte(longText)})
	if n.usedBytes() <= full || n.usedBytes() > full+int64(len(longText)) {
		t.Errorf("the usage went from %d to %d bytes, want only the policy to count", full, n.usedBytes())
	}
}

// The cluster may have had room where a recovery has none.
func TestARecoveryIgnoresTheMetadataQuota(t *testing.T) {
	n := newTenant(newLevel6Driver(t), "busy", 2)
	n.leaveRoom(0)
	n.state.Diverge()
	n.mustAccept(&command.CreateTopic{Ref: n.session, Name: "new", Partitions: 1})
}

// Replicas of different versions must refuse the same commands, so these numbers can change only at
// a new feature level.
func TestEstimatesOfMetadataNeverChange(t *testing.T) {
	n := newTenant(newLevel6Driver(t), "busy", 2)
	for i, f := range metadataFillers {
		n.mustAccept(f.create(n, i, fmt.Sprint("n", i))...)
	}
	n.mustAccept(&command.Consume{Ref: n.channel, Queue: "q", Tag: "c"}, &command.SetQos{Ref: n.channel, Count: 1},
		&command.Consume{Ref: n.channel, Queue: "t", Tag: "s", Arguments: table("x-stream-partition", int32(0)).Append(nil)})
	if got, want := fmt.Sprint(n.metadata()), "[124076 147456 30993 67765 145529 265 4071 32768 7173 2182 4707 2318 384 3072 771 1256]"; got != want {
		t.Errorf("the estimates are %s, want %s", got, want)
	}
}

func TestTheMetadataQuotaNeedsLevel6(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level5)
	quota := &command.PutQuota{Name: command.QuotaMetadataBytes, Value: 1 << 20}
	d.expectCode(quota, NotYet, "version 0.6.0")
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	d.expectCode(quota, OK, "")
	d.apply(&command.PutVHost{Name: "new"})
	for vhost, want := range map[string]int64{"": 1 << 20, "new": 1 << 20, "/": command.NoLimit} {
		if got, _ := d.state.QuotaLimits(vhost); got.MetadataBytes != want {
			t.Errorf("the quota of virtual host %q is %d, want %d", vhost, got.MetadataBytes, want)
		}
	}
}

func TestAnOutlineHasTheQueuesThatALimitCounts(t *testing.T) {
	for _, limit := range []command.Command{
		&command.PutQuota{VHost: "busy", Name: command.QuotaMetadataBytes, Value: 1 << 20},
		&command.PutVHostLimits{VHost: "busy", MaxConnections: command.NoLimit, MaxQueues: 10},
	} {
		n := newTenant(newLevel6Driver(t), "busy", 2)
		n.mustAccept(limit)
		outline, err := n.state.Outline(NewOutlineScope()).restore()
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := outline.QuotaUsage(n.vhost); got.Metadata != n.metadata() {
			t.Errorf("after %T, the outline has the usage %v, want %v", limit, got.Metadata, n.metadata())
		}
	}
}
