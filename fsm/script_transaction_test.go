package fsm

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
)

// This file defines the script commands for Kafka transactions on the topic "t" and the group "g".
// A producer has the ID and the epoch that its transactional ID had before the block, unless the
// line has epoch=N. It follows KIP-890, unless the line has the word "old".
//
//	init-transactions AT ID
//	join-transaction AT ID [partitions=t-0,t-1] [group=g]
//	append-transactional AT ID [partition=N] [sequence=N]
//	stage-offset AT ID [partition=N] offset=N
//	end-transaction AT ID commit|abort
//	abort-transaction AT ID [forget]      an operator's command

func (c *scriptCluster) transactionCommandOf(l *scriptLine, ref command.Ref, id string) command.Command {
	switch l.verb {
	case "init-transactions":
		request := initOf(id)
		request.Ref = ref
		return request
	case "join-transaction":
		join := c.transactor(l, ref, id).joiningGroup(l.text("group", ""))
		for _, partition := range l.list("partitions") {
			join.Partitions = append(join.Partitions, parseGroupPartition(partition))
		}
		return join
	case "append-transactional":
		p, partition := c.transactor(l, ref, id), uint32(l.number("partition", 0))
		p.sequences[partition] = uint32(l.number("sequence", 0))
		return p.appending(partition)
	case "stage-offset":
		return c.transactor(l, ref, id).staging(uint32(l.number("partition", 0)), l.integer("offset"))
	case "end-transaction":
		return c.transactor(l, ref, id).ending(l.has("commit"))
	case "abort-transaction":
		return &command.AbortTransaction{Ref: ref, VHost: "/", TransactionalID: id, Forget: l.has("forget")}
	}
	return nil
}

// transactor returns a producer without a driver, which can only build commands.
func (c *scriptCluster) transactor(l *scriptLine, ref command.Ref, id string) *transactor {
	view, _ := c.first().Transaction("/", id)
	request := command.TransactionRequest{Ref: ref, TransactionalID: id, ProducerEpoch: view.ProducerEpoch}
	request.Epoch = uint16(l.number("epoch", uint64(request.Epoch)))
	return &transactor{TransactionRequest: request, oldProtocol: l.has("old")}
}

// showTransaction prints a transactional ID, and how far each partition of "t" can be read.
func showTransaction(text *strings.Builder, s *State, id string) {
	if v, ok := s.Transaction("/", id); ok {
		fmt.Fprintf(text, "%s %v producer=%d epoch=%d\n", id, v.State, v.ProducerID, v.Epoch)
	}
	for i, p := range s.vhosts["/"].topic("t").partitions {
		log := p.log.View()
		fmt.Fprintf(text, "t-%d stable=%d next=%d aborted=%v\n", i, log.ReadableEnd(), log.Next, log.Aborted)
	}
}
