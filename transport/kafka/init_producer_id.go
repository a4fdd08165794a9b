package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm/command"
)

// initProducerID gives an idempotent producer a new ID, and a transactional one its next epoch.
func initProducerID(c *call, request *kmsg.InitProducerIDRequest) (*kmsg.InitProducerIDResponse, error) {
	response := kmsg.NewPtrInitProducerIDResponse()
	response.ProducerID, response.ProducerEpoch = -1, -1
	switch id := request.TransactionalID; {
	case id != nil && *id == "", (request.ProducerID == -1) != (request.ProducerEpoch == -1):
		response.ErrorCode = kerr.InvalidRequest.Code
		return response, nil
	case id != nil:
		return response, c.initTransactions(request, response)
	}
	reply, err := c.do(func(ref command.Ref, request uint64) command.Command {
		return &command.InitProducer{Ref: ref, Request: request}
	})
	if err != nil {
		response.ErrorCode = kerr.CoordinatorLoadInProgress.Code // Clients try again after this code.
		return response, nil
	}
	response.ProducerID, response.ProducerEpoch = reply.Topic.ProducerID, 0
	return response, nil
}

func (c *call) initTransactions(request *kmsg.InitProducerIDRequest, response *kmsg.InitProducerIDResponse) error {
	reply, code, err := c.doForTransaction(*request.TransactionalID, func(ref command.Ref, number uint64) command.Command {
		return &command.InitTransactions{
			Ref: ref, Request: number, TransactionalID: *request.TransactionalID,
			ProducerEpoch: command.ProducerEpoch{ProducerID: request.ProducerID, Epoch: uint16(request.ProducerEpoch)},
			ConnectedAt:   c.conn.connectedAt, TimeoutMillis: int64(request.TransactionTimeoutMillis),
		}
	})
	response.ErrorCode = code
	if reply.Topic != nil {
		response.ProducerID, response.ProducerEpoch = reply.Topic.ProducerID, int16(reply.Topic.ProducerEpoch)
	}
	return err
}
