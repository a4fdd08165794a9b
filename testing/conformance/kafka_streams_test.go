//go:build conformance

package conformance

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/triagemq/triagemq/testing/harness"
)

// The topics of streams/Count.java.
const (
	streamsInput     = "words"
	streamsOutput    = "counts"
	streamsChangelog = "count-totals-changelog"
)

const (
	streamsWords = 100
	// streamsPace is the time between two rounds of input. It is shorter than the application's
	// commit interval, so that a fault can meet an open transaction.
	streamsPace = 40 * time.Millisecond
)

// streamsScenario checks that streams/Count.java counts every word exactly once. Its members are
// the running instances of the application.
type streamsScenario struct {
	*kafkaScenario
	rounds int // how often each word has been sent
}

func streamsSteps(base *kafkaScenario) []kafkaStep {
	s := &streamsScenario{kafkaScenario: base}
	steps := []kafkaStep{{"two instances count", s.begin}}
	if s.world.kills != nil {
		steps = append(steps, kafkaStep{"counts exactly while each node is killed", s.killNodes})
		steps = append(steps, kafkaStep{"counts exactly when all nodes are killed at once", s.killCluster})
	}
	return append(steps,
		kafkaStep{"counts exactly when an instance is killed", s.killInstance},
		kafkaStep{"the changelog shrinks to one record for each word", s.compacted},
		kafkaStep{"a new instance restores the counts from it", s.restore},
		kafkaStep{"the output has every count once", s.finish},
	)
}

func (s *streamsScenario) begin(ctx context.Context) error {
	if err := s.observer.create(ctx, streamsInput, streamsOutput); err != nil {
		return err
	}
	if err := s.launch(ctx, 2); err != nil {
		return err
	}
	return s.countDuring(ctx, func() error { return nil })
}

// launch starts instances without any state, and waits until they are running.
func (s *streamsScenario) launch(ctx context.Context, count int) error {
	for range count {
		dir, err := os.MkdirTemp(s.world.Dir, "streams-")
		if err != nil {
			return err
		}
		instance, err := s.start(dir)
		if err != nil {
			return err
		}
		s.members = append(s.members, instance)
	}
	return await(ctx, s.members, func() error {
		for _, instance := range s.members {
			states := instance.lines("state")
			if len(states) == 0 || states[len(states)-1] != "RUNNING" {
				return fmt.Errorf("an instance has been in the states %v, want RUNNING at the end", states)
			}
		}
		return nil
	})
}

// killNodes kills the leader and then the other nodes in turn. Each stays down until the counts are
// complete without it.
func (s *streamsScenario) killNodes(ctx context.Context) error {
	cluster := s.world.Cluster
	leader, err := cluster.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	*s.world.kills++
	followers := slices.DeleteFunc(slices.Clone(cluster.Nodes), func(n *harness.Node) bool { return n == leader })
	for _, n := range append([]*harness.Node{leader}, followers...) {
		err := s.countDuring(ctx, func() error {
			n.Kill()
			_, err := cluster.AwaitLeader(ctx, n)
			return err
		})
		if err != nil {
			return errors.Join(fmt.Errorf("while %s is down: %w", n.Name, err), s.revive(ctx))
		}
		if err := s.revive(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *streamsScenario) killCluster(ctx context.Context) error {
	*s.world.kills++
	return s.countDuring(ctx, func() error {
		for _, n := range s.world.Cluster.Nodes {
			n.Kill()
		}
		return s.revive(ctx)
	})
}

// revive starts the nodes that are down.
func (s *streamsScenario) revive(ctx context.Context) error {
	for _, n := range s.world.Cluster.Nodes {
		if n.Running() {
			continue
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return s.world.Cluster.AwaitReady(ctx)
}

// killInstance leaves a transaction to its timeout. The other instance takes over the partitions.
func (s *streamsScenario) killInstance(ctx context.Context) error {
	if len(s.members) != 2 {
		return fmt.Errorf("%d instances have started, want 2", len(s.members))
	}
	victim := s.members[1]
	s.members = s.members[:1]
	return s.countDuring(ctx, victim.cmd.Process.Kill)
}

// countDuring sends words before, during and after a fault, and then waits for their counts.
func (s *streamsScenario) countDuring(ctx context.Context, fault func() error) error {
	const rounds = 25
	if err := s.sendRounds(ctx, rounds); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- fault() }()
	var err error
	for err == nil && len(done) == 0 {
		err = s.sendRounds(ctx, 1)
	}
	if err := errors.Join(err, <-done); err != nil {
		return err
	}
	if err := s.sendRounds(ctx, rounds); err != nil {
		return err
	}
	return await(ctx, s.members, func() error { return s.checkOutput(ctx) })
}

// sendRounds sends every word once in each round. The producer is idempotent and never gives up, so
// each word is stored exactly once for each round.
func (s *streamsScenario) sendRounds(ctx context.Context, count int) error {
	pace := time.NewTicker(streamsPace)
	defer pace.Stop()
	for range count {
		var records []*kgo.Record
		for k := range streamsWords {
			key, word := fmt.Append(nil, s.rounds, k), fmt.Append(nil, "word", k)
			records = append(records, &kgo.Record{Topic: streamsInput, Key: key, Value: word})
		}
		if err := s.observer.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		s.rounds++
		<-pace.C
	}
	return nil
}

// checkOutput checks that the committed counts of each word rise in steps of one to the number of
// rounds.
func (s *streamsScenario) checkOutput(ctx context.Context) error {
	records, err := s.observer.committedRecords(ctx, streamsOutput)
	if err != nil {
		return err
	}
	counts := map[string]int{}
	for _, r := range records {
		word := string(r.Key)
		counts[word]++
		if string(r.Value) != strconv.Itoa(counts[word]) {
			return fmt.Errorf("partition %d has the count %s for %s at offset %d, want %d",
				r.Partition, r.Value, word, r.Offset, counts[word])
		}
	}
	if !s.complete(counts) {
		return fmt.Errorf("the counts are %v, want %d for each of %d words", counts, s.rounds, streamsWords)
	}
	return nil
}

// complete reports whether every word has its final count.
func (s *streamsScenario) complete(counts map[string]int) bool {
	differs := func(count int) bool { return count != s.rounds }
	return len(counts) == streamsWords && !slices.ContainsFunc(slices.Collect(maps.Values(counts)), differs)
}

// compacted stops the application, and waits until only the final counts are in the changelog.
func (s *streamsScenario) compacted(ctx context.Context) error {
	if err := s.stopAll(ctx); err != nil {
		return err
	}
	return await(ctx, nil, func() error {
		records, err := s.changelogLength(ctx)
		if err == nil && records != streamsWords {
			return fmt.Errorf("the changelog has %d records, want %d", records, streamsWords)
		}
		return err
	})
}

// changelogLength reads the changelog until it has seen the final count of each word, and returns
// the number of records. It cannot read up to an offset, because compaction may remove the last
// marker.
func (s *streamsScenario) changelogLength(ctx context.Context) (records int, err error) {
	reader, err := s.observer.reader(streamsChangelog, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	counts := map[string]int{}
	for !s.complete(counts) {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, fmt.Errorf("the changelog has the counts %v in %d records, want %d: %w", counts, records, s.rounds, err)
		}
		for _, r := range fetches.Records() {
			counts[string(r.Key)] = int(binary.BigEndian.Uint64(r.Value))
			records++
		}
	}
	return records, nil
}

func (s *streamsScenario) restore(ctx context.Context) error {
	if err := s.launch(ctx, 1); err != nil {
		return err
	}
	restored := 0
	for _, line := range s.members[0].lines("restored") {
		records, err := strconv.Atoi(line)
		if err != nil {
			return err
		}
		restored += records
	}
	s.world.Logf("the instance restored %d updates from %d records", s.rounds*streamsWords, restored)
	if restored != streamsWords {
		return fmt.Errorf("the instance restored %d records, want %d", restored, streamsWords)
	}
	return s.countDuring(ctx, func() error { return nil })
}

// finish checks the output once more when nothing can be added to it.
func (s *streamsScenario) finish(ctx context.Context) error {
	if err := s.stopAll(ctx); err != nil {
		return err
	}
	all, err := s.observer.records(ctx, streamsOutput)
	if err != nil {
		return err
	}
	committed := s.rounds * streamsWords
	s.world.Logf("the output has %d committed and %d aborted counts", committed, len(all)-committed)
	return s.checkOutput(ctx)
}

func (s *streamsScenario) stopAll(ctx context.Context) (err error) {
	for _, instance := range s.members {
		err = errors.Join(err, instance.stop(ctx))
	}
	s.members = nil
	return err
}
