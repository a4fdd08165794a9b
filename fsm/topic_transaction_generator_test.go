package fsm

import "github.com/triagemq/triagemq/fsm/command"

// transactionCommand draws a command for a Kafka transaction on the topics of topicCommand and the
// groups of groupCommand. Most commands come from the current producer of their ID.
func (g *entryGenerator) transactionCommand(conn uint32) command.Command {
	ref, name := sessionRef(conn), oneOf(g, []string{"x", "x", "y"})
	id, exists := g.state.Transaction("/", name)
	request := command.TransactionRequest{Ref: ref, TransactionalID: name, ProducerEpoch: id.ProducerEpoch}
	if g.chance("zombie", 10) {
		request.Epoch--
	}
	if g.chance("new connection", 90) {
		request.ConnectedAt = g.state.applied + 1
	}
	partition := command.GroupPartition{Topic: oneOf(g, []string{"s", "s", "s", "dlq"}), Partition: uint32(g.n("partition", 0, 1))}
	groupName := oneOf(g, []string{"a", "a", "b"})
	switch choice := g.n("transaction command", 0, 13); {
	case !exists || choice == 0:
		c := initOf(name)
		c.Ref, c.TimeoutMillis = ref, oneOf(g, []int64{500, 5000, TransactionTimeoutMillisMax})
		if g.flag("has an epoch") {
			c.ProducerEpoch = request.ProducerEpoch
		}
		return c
	case choice == 1:
		return &command.AbortTransaction{VHost: "/", TransactionalID: name, Forget: g.chance("forget", 20)}
	case choice <= 3:
		return &command.JoinTransaction{TransactionRequest: request, Group: groupName, Partitions: []command.GroupPartition{partition}}
	case choice <= 5:
		offsets := []command.GroupOffset{{GroupPartition: partition, Offset: int64(g.n("offset", -1, 4))}}
		return &command.StageOffsets{TransactionRequest: request, Joins: g.chance("joins", 80), Group: groupName, Generation: -1, Offsets: offsets}
	case choice <= 7:
		return &command.EndTransaction{TransactionRequest: request, Commit: g.flag("commit"), RaisesEpoch: g.flag("KIP-890")}
	}
	return &command.AppendBatches{Ref: ref, Batches: []command.TopicBatch{{
		Topic: partition.Topic, Partition: partition.Partition, Count: 1, Data: make([]byte, oneOf(g, []int{61, 5000})),
		ProducerID: request.ProducerID, ProducerEpoch: request.Epoch, Sequence: oneOf(g, []uint32{0, 0, 1}),
		TransactionalID: name, JoinsTransaction: g.chance("joins", 80),
	}}}
}
