package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// These benchmarks measure the cost of keys. They report the CPU time of Apply, and most compare it
// with a queue without keys that receives the same messages in the same run.
//
//	go test ./fsm -run xxx -bench Keys -benchtime 1x

const (
	keyBenchMessages = 1_000_000
	keyBenchKeys     = 100_000
	keyBenchBatch    = 200 // publishes per entry, and the consumer's prefetch
)

// keyBench drives the queue "q", whose messages have the header "tenant".
type keyBench struct {
	entryTimer
	bodyBytes        int
	delivered, acked uint64
	lastProperties   []byte
}

// newKeyBench must be called on the goroutine that runs the benchmark.
func newKeyBench(b *testing.B, arguments content.Table) *keyBench {
	runtime.LockOSThread() // threadTime measures one thread
	b.Cleanup(runtime.UnlockOSThread)
	k := &keyBench{entryTimer: entryTimer{driver: newDriver(b)}, bodyBytes: 16}
	k.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
	k.declare("q", arguments)
	k.state.options.Sink = k
	return k
}

func byTenant(more ...any) content.Table {
	return table(append(more, "x-key-from", "header:tenant")...)
}

// Emit implements Sink.
func (k *keyBench) Emit(e *Effect) {
	if e.Kind == Delivered {
		k.delivered++
		k.lastProperties = append(k.lastProperties[:0], e.Properties...)
	}
}

func (k *keyBench) publishFor(tenant int) *command.Publish {
	c := publishWithHeaders("q", table("tenant", fmt.Sprint("tenant-", tenant)))
	c.Body = make([]byte, k.bodyBytes)
	return c
}

// backlog publishes n messages. The first of them cover all tenants, and the others have random
// ones, so that the CPU's prefetcher does not flatter the index.
func (k *keyBench) backlog(n, tenants int) {
	random := rand.New(rand.NewPCG(1, 2))
	k.prepare(n, func(i int) command.Command {
		if i >= tenants {
			i = random.IntN(tenants)
		}
		return k.publishFor(i)
	})
}

func (k *keyBench) consume(prefetch uint16) {
	k.apply(&command.SetQos{Ref: driverChannel, Count: prefetch}, consumeAll("q"))
}

// round applies one entry that has the given commands and acks all earlier deliveries one by one.
// It returns the entry's CPU time.
func (k *keyBench) round(commands ...command.Command) time.Duration {
	commands = append(commands, &command.Grant{Ref: driverChannel, Tag: "c", Messages: keyBenchBatch, Bytes: uint32(keyBenchBatch * k.bodyBytes)})
	for ; k.acked < k.delivered; k.acked++ {
		commands = append(commands, &command.Ack{Ref: driverChannel, Tag: k.acked + 1})
	}
	k.took = 0
	k.apply(commands...)
	return k.took
}

func (k *keyBench) setPolicy(definition ...any) {
	k.apply(&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "p", Pattern: "^q$", Definition: table(definition...).Append(nil)})
	k.tickAll()
}

// BenchmarkKeysBehindBacklog publishes a message of a new key while the only worker is busy with a
// key that has a backlog. The message must be delivered in the entry of the worker's next ack.
func BenchmarkKeysBehindBacklog(b *testing.B) {
	const rounds = 2000
	for b.Loop() {
		var took [2]time.Duration
		for i, backlog := range []int{3 * rounds, keyBenchMessages} {
			k := newKeyBench(b, byTenant())
			k.backlog(backlog, 1)
			k.consume(1)
			for tenant := 1; tenant <= rounds; tenant++ {
				k.round() // the worker goes back to the backlog
				c := k.publishFor(tenant)
				k.apply(c)
				if took[i] += k.round(); !bytes.Equal(k.lastProperties, c.Properties) {
					b.Fatal("the message of a new key was not the next delivery")
				}
			}
		}
		b.ReportMetric(float64(took[1].Nanoseconds())/rounds, "ns-until-delivery")
		b.ReportMetric(float64(took[1])/float64(took[0]), "x-short-backlog")
	}
}

// BenchmarkKeysThroughput publishes, delivers and acks 1 KiB messages of 100,000 keys. With a
// backlog, nearly all keys have messages at any time. Without one, each message creates a key.
func BenchmarkKeysThroughput(b *testing.B) {
	const rounds, turns = 100, 20
	for _, c := range []struct {
		name      string
		backlog   int
		arguments content.Table
	}{
		{"no backlog", 0, byTenant()},
		{"backlog", 4 * keyBenchKeys, byTenant()},
		{"backlog, ordered", 4 * keyBenchKeys, byTenant("x-key-ordered", true)},
		{"backlog, limits", 4 * keyBenchKeys, byTenant("x-key-concurrency", int32(2), "x-key-rate", "10/1s")},
	} {
		b.Run(c.name, func(b *testing.B) {
			queues := [2]*keyBench{newKeyBench(b, nil), newKeyBench(b, c.arguments)}
			for _, k := range queues {
				k.bodyBytes = 1024
				k.backlog(c.backlog, keyBenchKeys)
				k.consume(keyBenchBatch)
			}
			random := rand.New(rand.NewPCG(3, 4))
			var took [2]time.Duration
			for b.Loop() {
				for turn := range turns {
					k := queues[turn%2]
					for range rounds {
						var batch []command.Command
						for range keyBenchBatch {
							batch = append(batch, k.publishFor(random.IntN(keyBenchKeys)))
						}
						k.nowMillis += 2
						took[turn%2] += k.round(batch...)
						k.state.Compact(1 << 20)
					}
				}
			}
			plain, keyed := float64(took[0])/float64(queues[0].acked), float64(took[1])/float64(queues[1].acked)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(plain, "plain-ns/message")
			b.ReportMetric(keyed, "keyed-ns/message")
			b.ReportMetric(100*plain/keyed, "%-of-plain")
			b.ReportMetric(float64(queues[1].state.vhosts["/"].queues["q"].keys().Occupied()), "keys")
		})
	}
}

// BenchmarkKeysMemory measures the growth of the Go heap for a million messages.
func BenchmarkKeysMemory(b *testing.B) {
	heapBytes := func(arguments content.Table, tenants int) float64 {
		var before, after runtime.MemStats
		k := newKeyBench(b, arguments)
		runtime.GC()
		runtime.ReadMemStats(&before)
		k.backlog(keyBenchMessages, tenants)
		runtime.GC()
		runtime.ReadMemStats(&after)
		return float64(int64(after.HeapAlloc) - int64(before.HeapAlloc) - k.state.Stats().ChunkBytes)
	}
	for b.Loop() {
		plain, one := heapBytes(nil, 1), heapBytes(byTenant(), 1)
		b.ReportMetric((one-plain)/keyBenchMessages, "B/message")
		b.ReportMetric((heapBytes(byTenant(), keyBenchKeys)-one)/keyBenchKeys, "B/key")
	}
}

// BenchmarkKeysLongestEntry reports the slowest entry of operations on a million messages. With
// "snapshot", a snapshot is being written meanwhile, so each changed page is copied first.
func BenchmarkKeysLongestEntry(b *testing.B) {
	keyed := []any{"key-from", "header:tenant"}
	limited := append(keyed[:2:2], "key-rate", "1/1s")
	deliverAll := func(k *keyBench) {
		for k.consume(10_000); k.acked < k.delivered; {
			k.acked = k.delivered
			k.apply(&command.Ack{Ref: driverChannel, Tag: k.acked, Multiple: true})
			k.tickAll()
		}
	}
	for _, c := range []struct {
		name   string
		policy []any
		run    func(k *keyBench)
	}{
		{"policy adds keys", nil, func(k *keyBench) { k.setPolicy(keyed...) }},
		{"policy adds order", keyed, func(k *keyBench) { k.setPolicy(append(keyed[:2:2], "key-ordered", true)...) }},
		{"policy adds a rate", keyed, func(k *keyBench) { k.setPolicy(limited...) }},
		{"policy removes keys", keyed, func(k *keyBench) { k.setPolicy("max-length", int32(keyBenchMessages)) }},
		{"purge", keyed, func(k *keyBench) { k.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q"}) }},
		{"prefetch of 10,000", keyed, deliverAll},
		{"a million deliveries at once", keyed, func(k *keyBench) { k.consume(0) }}, // no budget splits a dispatch
		{"all keys wake", limited, func(k *keyBench) {
			deliverAll(k)
			k.took = 0
			k.nowMillis += 1000
		}},
	} {
		for _, tenants := range []int{1, keyBenchKeys, keyBenchMessages} {
			for _, snapshot := range []bool{false, true} {
				b.Run(fmt.Sprintf("%s/keys=%d/snapshot=%t", c.name, tenants, snapshot), func(b *testing.B) {
					shortest := time.Duration(never)
					for b.Loop() {
						k := newKeyBench(b, nil)
						if c.policy != nil {
							k.setPolicy(c.policy...)
						}
						k.backlog(keyBenchMessages, tenants)
						runtime.GC()
						if k.took = 0; snapshot {
							k.state.Freeze()
						}
						c.run(k)
						k.tickAll()
						shortest = min(shortest, k.took)
					}
					b.ReportMetric(0, "ns/op")
					b.ReportMetric(float64(shortest.Microseconds())/1000, "ms-longest-entry")
				})
			}
		}
	}
}

// singleFile is a store.FileWriter that keeps one data file in memory.
type singleFile []byte

func (*singleFile) Has(uint32) bool { return false }

func (f *singleFile) Append(block []byte) (file, offset uint32, err error) {
	offset = uint32(len(*f))
	*f = append(*f, block...)
	return 1, offset, nil
}

// BenchmarkKeysRestore loads a million messages from a data file, as a node does when it starts.
func BenchmarkKeysRestore(b *testing.B) {
	loadMillis := func(arguments content.Table, tenants int) float64 {
		k := newKeyBench(b, arguments)
		k.backlog(keyBenchMessages, tenants)
		var stream bytes.Buffer
		var file singleFile
		if _, err := k.state.Freeze().Save(&stream, &file); err != nil {
			b.Fatal(err)
		}
		runtime.GC()
		start := threadTime()
		if _, err := Load(Options{Sink: discardSink{}}, store.Files{1: file}, &stream); err != nil {
			b.Fatal(err)
		}
		return float64((threadTime() - start).Microseconds()) / 1000
	}
	for b.Loop() {
		b.ReportMetric(loadMillis(nil, 1), "ms-plain")
		for _, tenants := range []int{1, keyBenchKeys, keyBenchMessages} {
			b.ReportMetric(loadMillis(byTenant(), tenants), fmt.Sprintf("ms-%d-keys", tenants))
		}
	}
}
