package feed

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// addTenant adds a virtual host with a feed that has one record to read. It returns a function that
// reports whether the record has become a job.
func (l *leader) addTenant(vhost string, conn uint32) (isServed func() bool) {
	session, ch := command.Ref{Conn: conn}, command.Ref{Conn: conn, Channel: 1, Incarnation: 1}
	definition := command.FeedDefinition{Topic: "t", RoutingKey: "q"}
	l.apply(
		&command.PutVHost{Name: vhost},
		&command.PutPermission{VHost: vhost, User: "root", Configure: ".*", Write: ".*", Read: ".*"},
		&command.OpenSession{Ref: session, VHost: vhost, User: "root"},
		&command.OpenChannel{Ref: ch},
		&command.CreateTopic{Ref: session, Name: "t", Partitions: 1},
		&command.DeclareQueue{Ref: ch, Name: "q", Durable: true},
		&command.Publish{Ref: ch, RoutingKey: []byte("t"), Properties: []byte{0, 0}},
		&command.PutFeed{VHost: vhost, Name: "f", Actor: "root", Owner: "root", FeedDefinition: definition},
	)
	return func() bool {
		var f fsm.FeedView
		synctest.Wait()
		l.View(func(s *fsm.State) { f, _ = s.Feed(vhost, "f") })
		return f.Jobs == 1
	}
}

// spread gives the topic more partitions, and puts one record into each.
func (l *leader) spread(partitions, bodyBytes int) {
	l.apply(&command.AddPartitions{Ref: command.Ref{Conn: channel.Conn}, Name: "t", Total: uint32(partitions)})
	for i := range partitions {
		l.produce(i, fmt.Sprint(i), bodyBytes)
	}
}

// addQueueFeed adds a feed that names its queue.
func (l *leader) addQueueFeed(name string) {
	definition := command.FeedDefinition{Topic: "t", RoutingKey: "q"}
	l.apply(&command.PutFeed{VHost: "/", Name: name, Actor: "root", Owner: "root", FeedDefinition: definition})
}

func TestVirtualHostsAndTheirFeedsTakeTurns(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		l.produce(0, "k", roundBytesMax)
		l.produce(0, "k", roundBytesMax)
		l.addFeed("g")
		l.addFeed("h")
		l.addTenant("+", 2) // This name sorts first, so the first round asks it last.
		l.run()
		var rounds []string
		for _, steps := range l.rounds {
			var round string
			for _, step := range steps {
				round += step.VHost + step.Name
			}
			rounds = append(rounds, round)
		}
		if got, want := strings.Join(rounds, " "), "/g +f/h /g /h"; got != want {
			t.Errorf("the rounds are %q, want %q", got, want)
		}
	})
}

func TestOnlyAFewTurnsRunAtOnce(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		var isServed []func() bool
		for i := range uint32(turnsMax + 1) {
			isServed = append(isServed, l.addTenant(fmt.Sprint(i), 2+i))
		}
		reading, finish := make(chan struct{}, len(isServed)), make(chan struct{})
		l.onRead = func(uint64) {
			reading <- struct{}{}
			<-finish
		}
		l.run()
		time.Sleep(time.Second)
		if len(reading) != turnsMax {
			t.Errorf("%d turns are reading, want %d", len(reading), turnsMax)
		}
		close(finish)
		for i := range isServed {
			if !isServed[i]() {
				t.Errorf("virtual host %d has not been served", i)
			}
		}
	})
}

func TestTurnEndsAmongLargeBatchesWithSmallJobs(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		omitted := kafkabatch.Header{Name: []byte("h"), Value: make([]byte, turnReadBytesMax/8)}
		for range 10 {
			l.produceEntries(0, 1, &kafkabatch.Entry{Headers: []kafkabatch.Header{omitted}})
		}
		l.addFeed("f")
		l.run()
		l.expect("f", 10, fsm.FeedRunning)
		if got := len(l.rounds[0][0].Jobs); got != 9 {
			t.Errorf("the first turn has opened %d batches, want 9", got)
		}
	})
}

func TestTenantRestsOnlyAfterMuchFutileWork(t *testing.T) {
	for name, c := range map[string]struct {
		turn turn
		want bool
	}{
		"few checks":  {turn{checks: turnChecksMax - 1}, false},
		"many checks": {turn{checks: turnChecksMax}, true},
		"many bytes":  {turn{readBytes: turnReadBytesMax}, true},
		"a step":      {turn{checks: turnChecksMax, steps: []*command.StepFeed{{}}}, false},
	} {
		var tenant tenant
		tenant.restIfFutile(&c.turn)
		if got := !tenant.restUntil.IsZero(); got != c.want {
			t.Errorf("%s: the tenant rests: %v, want %v", name, got, c.want)
		}
	}
}

func TestSlowReadDoesNotDelayAnotherVirtualHost(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		l.produce(0, "k", 1)
		l.addFeed("f")
		slow := l.expect("f", 0, fsm.FeedRunning).Partitions[0].Stream
		finish := make(chan struct{})
		l.onRead = func(serial uint64) {
			if serial == slow {
				<-finish
			}
		}
		l.run()
		isServed := l.addTenant("other", 2)
		time.Sleep(turnPatience)
		if !isServed() {
			t.Error("the other virtual host is waiting for the read")
		}
		l.produce(1, "k", 1)
		synctest.Wait()
		close(finish)
		l.expect("f", 2, fsm.FeedRunning)
	})
}

func TestTurnEndsAtItsLimitOfUncompressedBytes(t *testing.T) {
	const partitions = 5
	onLeader(t, nil, func(t *testing.T, l *leader) {
		l.apply(&command.AddPartitions{Ref: command.Ref{Conn: channel.Conn}, Name: "t", Total: partitions})
		l.apply(&command.Unbind{Ref: channel, Source: "amq.fanout", Destination: "q"})
		for i := range partitions {
			l.produceBatch(i, 32, turnReadBytesMax/256) // The batch and its jobs are a quarter of the limit.
		}
		l.addFeed("f")
		l.run()
		if got := len(l.rounds[0]); got != 4 {
			t.Errorf("the first turn has read %d partitions, want 4", got)
		}
	})
}

func TestThrottledFeedsShareTheRateAndReadABatchOnce(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		l.produceBatch(0, 10, 1)
		l.produceBatch(1, 10, 1)
		l.addFeed("f")
		l.addFeed("g")
		l.tokens = 0
		l.run()
		for range 10 {
			l.grant(1)
		}
		l.expect("f", 5, fsm.FeedRunning)
		l.expect("g", 5, fsm.FeedRunning)
		if l.reads != 2 {
			t.Errorf("the feeds have made %d reads, want one each", l.reads)
		}
		l.grant(100)
		l.expect("f", 20, fsm.FeedRunning)
		l.expect("g", 20, fsm.FeedRunning)
	})
}

func TestHeldRecordUsesNoTokens(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		l.produce(0, strings.Repeat("k", 256), 1)
		l.produce(1, "k", 1)
		l.addFeed("f")
		l.tokens = 1
		l.run()
		l.expect("f", 1, fsm.FeedInvalid)
	})
}

func TestBlockedFeedVisitsNoPartitions(t *testing.T) {
	limit := func(name string, value int64) content.Table { return content.Table{{Name: name, Value: value}} }
	fill := &command.Publish{Ref: channel, RoutingKey: []byte("q"), Properties: []byte{0, 0}, Body: make([]byte, 10)}
	for name, c := range map[string]struct {
		arguments content.Table
		change    command.Command
		cause     fsm.FeedCause
		reads     int
	}{
		"max-length":       {limit("x-max-length", 1), fill, fsm.FeedQueueFull, 0},
		"max-length-bytes": {limit("x-max-length-bytes", 15), fill, fsm.FeedQueueFull, 1},
		"quota":            {nil, &command.PutQuota{VHost: "/", Name: command.QuotaMessages, Value: 1}, fsm.FeedQuota, 0},
		"no queue":         {nil, &command.DeleteQueue{Ref: channel, Name: "q"}, fsm.FeedDestinationMissing, 0},
	} {
		t.Run(name, func(t *testing.T) {
			onLeader(t, c.arguments, func(t *testing.T, l *leader) {
				l.spread(20, 10)
				l.addQueueFeed("f")
				l.apply(c.change)
				l.run()
				if l.reads > c.reads {
					t.Errorf("the feed has made %d reads, want at most %d", l.reads, c.reads)
				}
				l.busyMinute()
				l.expect("f", 0, c.cause)

				// Each of the 600 entries takes a view, and a check per second takes a few.
				const viewsMax = 600 + 61*6
				if reads, steps := l.busyMinute(); reads+steps > 0 || l.views > viewsMax {
					t.Errorf("the feed has made %d reads, %d steps and %d views in a minute", reads, steps, l.views)
				}
			})
		})
	}
}

func TestHoldEndsSoonAfterItsCause(t *testing.T) {
	oneJob := content.Table{{Name: "x-max-length", Value: int64(1)}, {Name: "x-overflow", Value: "reject-publish"}}
	for name, c := range map[string]struct {
		change command.Command
		within time.Duration
	}{
		"a job is removed":   {&command.Get{Ref: channel, Queue: "q", NoAck: true}, 0},
		"a job is delivered": {&command.Get{Ref: channel, Queue: "q"}, recheckDelay},
	} {
		for kind, addFeed := range map[string]func(*leader, string){"queue": (*leader).addQueueFeed, "exchange": (*leader).addFeed} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				onLeader(t, oneJob, func(t *testing.T, l *leader) {
					l.produce(0, "k", 1)
					l.produce(0, "k", 1)
					addFeed(l, "f")
					l.run()
					l.busyMinute()
					l.apply(c.change)
					time.Sleep(c.within)
					l.expect("f", 2, fsm.FeedRunning)
					if l.reads > 0 {
						t.Error("the job has been built again")
					}
				})
			})
		}
	}
}

func TestFullKeyHoldsOnlyItsPartition(t *testing.T) {
	oneJobPerKey := content.Table{{Name: "x-key-from", Value: "header:" + HeaderKey}, {Name: "x-key-max-length", Value: int64(1)}}
	onLeader(t, oneJobPerKey, func(t *testing.T, l *leader) {
		l.produce(0, "a", 1)
		l.produce(0, "a", 1)
		l.addQueueFeed("f")
		l.run()
		l.busyMinute()
		l.produce(1, "b", 1)
		l.expect("f", 2, fsm.FeedQueueFull)
	})
}

func TestBacklogAtAQuotaHoldsOnlyThePartitionsThatJoinIt(t *testing.T) {
	onLeader(t, nil, func(t *testing.T, l *leader) {
		backlog := &command.Publish{Ref: channel, RoutingKey: []byte("q"), Properties: []byte{0, 0}, Body: make([]byte, 5<<20)}
		definition := command.FeedDefinition{Topic: "t", Exchange: "amq.direct", RouteByKey: true}
		l.apply(
			backlog,
			&command.DeclareQueue{Ref: channel, Name: "idle", Durable: true},
			&command.Bind{Ref: channel, Source: "amq.direct", Destination: "q", Key: "q"},
			&command.Bind{Ref: channel, Source: "amq.direct", Destination: "idle", Key: "idle"},
		)
		l.produce(0, "q", 1)
		l.produce(1, "idle", 1)
		l.apply(
			&command.PutQuota{VHost: "/", Name: command.QuotaMessages, Value: 3},
			&command.PutFeed{VHost: "/", Name: "f", Actor: "root", Owner: "root", FeedDefinition: definition},
		)
		l.run()
		l.busyMinute()
		l.expect("f", 1, fsm.FeedQuota)
	})
}

func TestSteppersKeepOnlyWhatFitsTheLimitOfTheirTenant(t *testing.T) {
	f := &follower{tenant: &tenant{keptBytesMax: 1500}}
	keep := func() *stepper {
		properties := make([]byte, 1000)
		c := &stepper{feed: f, jobs: []command.FeedJob{{Properties: properties}}, probe: &fsm.FeedProbe{Properties: properties}}
		c.limitMemory()
		return c
	}
	first := keep()
	if second := keep(); second.jobs != nil || second.probe != nil {
		t.Error("the second stepper exceeds the limit")
	}
	first.forget()
	if third := keep(); third.jobs == nil || third.probe == nil {
		t.Error("the memory of the first stepper has not been freed")
	}
}
