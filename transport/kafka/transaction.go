package kafka

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/refusal"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
)

// From these versions on, requests follow KIP-890. A client uses them in transactions only if
// ApiVersions lists the feature transaction.version.
const (
	produceVersionJoins       = 12
	offsetsVersionJoins       = 5
	endVersionRaisesEpoch     = 5
	transactionFeature        = "transaction.version"
	transactionFeatureVersion = 2
)

// knowsFenced reports whether the request's version has the code PRODUCER_FENCED.
func (c *call) knowsFenced() bool {
	switch c.key {
	case kmsg.InitProducerID:
		return c.version >= 4
	case kmsg.TxnOffsetCommit:
		return false
	}
	return c.version >= 2
}

var errLongTransactionalID = fail(kerr.InvalidRequest, "a transactional ID can have at most %d bytes", command.ShortStringBytesMax)

// checkTransactionalID returns the reason why a request with this ID cannot be submitted, or nil.
func (c *call) checkTransactionalID(id string) error {
	if !allFitCommand(id) {
		return errLongTransactionalID
	}
	return c.checkTransactionsAvailable()
}

// doForTransaction runs a command for a transactional ID. Any failure becomes a Kafka code, and an
// unknown outcome becomes one that clients retry. The handler must return the error, which closes a
// connection that the client may have given up on (see fsm/internal/transaction/delayed.go).
func (c *call) doForTransaction(id string, build broker.BuildRequest) (_ broker.Reply, code int16, _ error) {
	var reply broker.Reply
	err := c.checkTransactionalID(id)
	if err == nil {
		reply, err = c.do(build)
	}
	refused, isRefused := errors.AsType[*broker.Refusal](err)
	switch {
	case isRefused && refused.Code == fsm.Conflict:
		return reply, 0, closeFor(refusal.Unavailable, "%s refused: %s", c.key.Name(), refused.Text)
	case isRefused && reply.TopicError == fsm.TransactionFenced && !c.knowsFenced():
		code = kerr.InvalidProducerEpoch.Code
	case isRefused && reply.TopicError != 0:
		code = int16(reply.TopicError)
	default:
		code, _ = groupError(err)
	}
	if err != nil {
		c.explanation = err.Error()
	}
	return reply, code, nil
}

// transactionRequest returns the common part of a command, without its Ref and its number.
func (c *call) transactionRequest(id string, producerID int64, epoch int16) command.TransactionRequest {
	return command.TransactionRequest{
		TransactionalID: id, ConnectedAt: c.conn.connectedAt,
		ProducerEpoch: command.ProducerEpoch{ProducerID: producerID, Epoch: uint16(epoch)},
	}
}

// addPartitionsToTxn adds partitions to a transaction of the old protocol.
func addPartitionsToTxn(c *call, request *kmsg.AddPartitionsToTxnRequest) (*kmsg.AddPartitionsToTxnResponse, error) {
	response := kmsg.NewPtrAddPartitionsToTxnResponse()
	join := command.JoinTransaction{
		TransactionRequest: c.transactionRequest(request.TransactionalID, request.ProducerID, request.ProducerEpoch),
	}
	var codes []*int16 // in the response, for each of the partitions
	for _, t := range request.Topics {
		name := t.Topic
		if !allFitCommand(name) {
			name = "" // which is no topic either
		}
		results := make([]kmsg.AddPartitionsToTxnResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			results[i].Partition = p
			join.Partitions = append(join.Partitions, command.GroupPartition{Topic: name, Partition: uint32(p)})
			codes = append(codes, &results[i].ErrorCode)
		}
		response.Topics = append(response.Topics, kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic, Partitions: results})
	}
	reply, code, err := c.joinTransaction(&join)
	for i, result := range codes {
		*result = code
		if reply.Topic != nil {
			*result = int16(reply.Topic.Results[i].Error)
		}
	}
	return response, err
}

// addOffsetsToTxn adds a consumer group to a transaction of the old protocol.
func addOffsetsToTxn(c *call, request *kmsg.AddOffsetsToTxnRequest) (*kmsg.AddOffsetsToTxnResponse, error) {
	response := kmsg.NewPtrAddOffsetsToTxnResponse()
	if code := checkGroupName(request.Group); code != group.OK {
		response.ErrorCode = int16(code)
		return response, nil
	}
	_, code, err := c.joinTransaction(&command.JoinTransaction{
		TransactionRequest: c.transactionRequest(request.TransactionalID, request.ProducerID, request.ProducerEpoch),
		Group:              request.Group,
	})
	response.ErrorCode = code
	return response, err
}

func (c *call) joinTransaction(join *command.JoinTransaction) (_ broker.Reply, code int16, _ error) {
	if len(join.Partitions) > command.TransactionPartitionsMax {
		c.explanation = fmt.Sprintf("a transaction can write to at most %d partitions", command.TransactionPartitionsMax)
		return broker.Reply{}, kerr.PolicyViolation.Code, nil
	}
	return c.doForTransaction(join.TransactionalID, func(ref command.Ref, number uint64) command.Command {
		join.Ref, join.Request = ref, number
		return join
	})
}

// answeredEnd describes the last successful EndTxn of a connection.
type answeredEnd struct {
	transactionalID string
	index           uint64 // the last log index that the node had applied before it answered
}

// endTxn commits or aborts a transaction. When it answers, this node already shows the outcome.
func endTxn(c *call, request *kmsg.EndTxnRequest) (*kmsg.EndTxnResponse, error) {
	end := command.EndTransaction{
		TransactionRequest: c.transactionRequest(request.TransactionalID, request.ProducerID, request.ProducerEpoch),
		Commit:             request.Commit, RaisesEpoch: c.version >= endVersionRaisesEpoch,
	}
	build := func(ref command.Ref, number uint64) command.Command {
		end.Ref, end.Request = ref, number
		return &end
	}
	reply, code, err := c.doForTransaction(end.TransactionalID, build)
	// KafkaJS sends an EndTxn once, and begins no further transaction unless it succeeds. Its
	// request is therefore never outdated, and counts as coming from a new connection. If another
	// client looks like KafkaJS and has repeated the request, it has closed this connection first,
	// so nothing is submitted.
	if mayBeOutdated := err != nil; mayBeOutdated && c.conn.looksLikeKafkaJS() {
		c.view(func(s *fsm.State) { end.ConnectedAt = s.Applied() })
		reply, code, err = c.doForTransaction(end.TransactionalID, build)
	}
	if code == 0 { // If err is not nil, the connection closes.
		c.view(func(s *fsm.State) { c.conn.lastEnd = answeredEnd{end.TransactionalID, s.Applied()} })
	}
	response := kmsg.NewPtrEndTxnResponse()
	response.ErrorCode, response.ProducerID, response.ProducerEpoch = code, -1, -1
	if reply.Topic != nil {
		response.ProducerID, response.ProducerEpoch = reply.Topic.ProducerID, int16(reply.Topic.ProducerEpoch)
	}
	return response, err
}
