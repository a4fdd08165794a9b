//go:build conformance

package conformance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	transactionTopic = "ledger"
	transactionGroup = "payments" // the group whose offset a transaction commits
)

// transactionScenario checks a client's transactional producer, and its consumer's read_committed.
type transactionScenario struct {
	*kafkaScenario
	hasOffsets bool // the client can commit offsets in a transaction

	begun  int64    // the number of transactions, each of which sends its number as the offset
	offset int64    // the offset of the last committed transaction
	values []string // the values of all committed transactions
}

func transactionSteps(base *kafkaScenario, k kafkaClient) []kafkaStep {
	s := &transactionScenario{kafkaScenario: base, hasOffsets: k.transactionalOffsets}
	nothing := func(context.Context) error { return nil }
	steps := []kafkaStep{
		{"commits a transaction", func(ctx context.Context) error {
			if err := s.observer.create(ctx, transactionTopic); err != nil {
				return err
			}
			return s.transact(ctx, "commit", nothing)
		}},
		{"aborts a transaction", func(ctx context.Context) error { return s.transact(ctx, "abort", nothing) }},
	}
	if s.world.kills != nil && !k.needsCoordinator {
		steps = append(steps, kafkaStep{"commits a transaction across a failover", func(ctx context.Context) error {
			*s.world.kills++
			return s.transact(ctx, "commit", s.world.KillLeader)
		}})
	}
	return append(steps, kafkaStep{"reads only committed records", s.readCommitted})
}

// transact runs one transaction, and calls fault while it is open.
func (s *transactionScenario) transact(ctx context.Context, outcome string, fault func(context.Context) error) error {
	before, err := s.observer.ends(ctx, transactionTopic)
	if err != nil {
		return err
	}
	s.begun++
	producer, err := s.start("transact", transactionTopic, outcome, strconv.FormatInt(s.begun, 10))
	if err != nil {
		return err
	}
	if err := s.send(ctx, producer); err != nil {
		return err
	}
	err = await(ctx, []*kafkaDriver{producer}, func() error {
		ends, err := s.observer.ends(ctx, transactionTopic)
		if err == nil && ends == before {
			return errors.New("no record of the transaction is stored")
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := s.checkVisible(ctx); err != nil {
		return fmt.Errorf("while the transaction is open: %w", err)
	}
	if err := fault(ctx); err != nil {
		return err
	}
	if err := producer.wait(ctx); err != nil {
		return err
	}
	if outcome == "commit" {
		s.offset = s.begun
		for k := range kafkaKeys {
			s.values = append(s.values, kafkaValue(s.sent-kafkaKeys+1+k))
		}
	}
	// The node that the observer asks may be behind the producer's.
	return await(ctx, nil, func() error { return s.checkEnded(ctx) })
}

// checkVisible checks that read_committed returns exactly the committed values.
func (s *transactionScenario) checkVisible(ctx context.Context) error {
	records, err := s.observer.committedRecords(ctx, transactionTopic)
	if err != nil {
		return err
	}
	var values []string
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	slices.Sort(values)
	if !slices.Equal(values, s.values) {
		return fmt.Errorf("the visible records are %.8s, want %.8s", values, s.values)
	}
	return nil
}

// checkEnded checks the topic and the group's offset after a transaction.
func (s *transactionScenario) checkEnded(ctx context.Context) error {
	ends, err := s.observer.ends(ctx, transactionTopic)
	if err != nil {
		return err
	}
	stable, err := s.observer.stableEnds(ctx, transactionTopic)
	if err != nil {
		return err
	}
	if stable != ends {
		return fmt.Errorf("the last stable offsets are %v, want %v", stable, ends)
	}
	offsets, err := s.observer.committed(ctx, transactionGroup)
	if err != nil {
		return err
	}
	if s.hasOffsets && offsets[0] != s.offset {
		return fmt.Errorf("the committed offset is %d, want %d", offsets[0], s.offset)
	}
	return s.checkVisible(ctx)
}

// readCommitted first commits another transaction, which has the same keys as the aborted one. A
// consumer that has received it has therefore passed all aborted records.
func (s *transactionScenario) readCommitted(ctx context.Context) error {
	if err := s.transact(ctx, "commit", func(context.Context) error { return nil }); err != nil {
		return err
	}
	records, err := s.observer.committedRecords(ctx, transactionTopic)
	if err != nil {
		return err
	}
	consumer, err := s.start("consume", transactionTopic, "auditors", "read_committed")
	if err != nil {
		return err
	}
	s.members = []*kafkaDriver{consumer}
	if err := s.consumed(ctx, records); err != nil {
		return err
	}
	if err := consumer.stop(ctx); err != nil {
		return err
	}
	for _, line := range consumer.lines("record") {
		if !slices.ContainsFunc(records, func(r *kgo.Record) bool { return printed(r) == line }) {
			return fmt.Errorf("the consumer received %.50s, which was not committed", line)
		}
	}
	return nil
}
