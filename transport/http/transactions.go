package http

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves /api/transactions, which has Kafka's transactional IDs. The state machine
// decides who may see and abort them (see fsm/internal/transaction).

var startedAtParam = timeParam("started_at")

func transactionSummary(v *fsm.TransactionView, mayAbort bool) schema.Transaction {
	t := schema.Transaction{
		Name: v.Name, VHost: v.VHost, User: v.User, State: v.State.String(),
		Epoch: int(v.Epoch), TimeoutMillis: v.TimeoutMillis,
		Started: timeOrNil(v.StartMillis), Ended: timeOrNil(v.EndMillis),
		PartitionCount: v.PartitionCount, OffsetCount: v.OffsetCount, CanAbort: mayAbort,
	}
	if v.ProducerID != command.NoProducer {
		t.ProducerID = strconv.FormatInt(v.ProducerID, 10)
	}
	return t
}

func getTransaction(r *request) (response, error) {
	t, err := r.findTransaction()
	if err != nil {
		return response{}, err
	}
	shown := transactionSummary(&t.IDView, r.transactionRights(t.VHost, t.Name).Abort)
	shown.Partitions, shown.Offsets = []schema.TransactionPartition{}, []schema.TransactionOffset{}
	for _, p := range t.Partitions {
		shown.Partitions = append(shown.Partitions, schema.TransactionPartition{
			Topic: p.Topic, Partition: int(p.Partition), First: p.FirstOffset, Hidden: p.HiddenOffsets,
		})
	}
	for _, o := range t.Offsets {
		shown.Offsets = append(shown.Offsets, schema.TransactionOffset{
			Group: o.Group, Topic: o.Topic, Partition: int(o.Partition), Offset: o.Offset,
		})
	}
	return r.respondObject(objectOf(shown))
}

// findTransaction returns the ID in the path, if the user may see it.
func (r *request) findTransaction() (t fsm.TransactionDetail, err error) {
	who, name := r.principal(r.vhost()), r.pathArgs["transaction"]
	var code fsm.Code
	r.view(func(s *fsm.State) { t, code = s.TransactionFor(who, name) })
	switch code {
	case fsm.NotFound:
		err = &broker.Refusal{Code: code, Text: "no " + r.transactionLabel()}
	case fsm.AccessRefused:
		err = notAuthorized(r.transactionLabel() + " belongs to another user")
	}
	return t, err
}

func (r *request) transactionLabel() string {
	return fmt.Sprintf("transactional ID '%s' in vhost '%s'", excerpt(r.pathArgs["transaction"]), r.vhost())
}

// abortableTransaction is like findTransaction for a request that changes the ID.
func (r *request) abortableTransaction() (t fsm.TransactionDetail, err error) {
	if err := r.refuseEarlyCommand(new(command.AbortTransaction)); err != nil {
		return t, err
	}
	t, err = r.findTransaction()
	if err == nil && !r.transactionRights(t.VHost, t.Name).Abort {
		err = notAuthorized("only its user or an administrator may change " + r.transactionLabel())
	}
	return t, err
}

func abortTransaction(r *request) (response, error) {
	t, err := r.abortableTransaction()
	if err != nil {
		return response{}, err
	}
	switch {
	case t.State != fsm.TransactionOpen:
		return response{}, conflict(fmt.Sprintf("%s has no open transaction; its state is %s", r.transactionLabel(), t.State))
	case startedAtParam.isSet(r) && startedAtParam.get(r).UnixMilli() != t.StartMillis:
		return response{}, conflict(fmt.Sprintf("the open transaction of %s is another one, which began at %s; it was not aborted",
			r.transactionLabel(), exactTimeJSON(t.StartMillis)))
	}
	// The start also keeps a command that is delayed from aborting a later transaction.
	return r.changeTransaction(&command.AbortTransaction{VHost: t.VHost, TransactionalID: t.Name, StartMillis: t.StartMillis})
}

func deleteTransactionalID(r *request) (response, error) {
	t, err := r.abortableTransaction()
	if err != nil {
		return response{}, err
	}
	return r.changeTransaction(&command.AbortTransaction{VHost: t.VHost, TransactionalID: t.Name, Forget: true})
}

func (r *request) changeTransaction(c *command.AbortTransaction) (response, error) {
	err := r.operate(nil, func(ref command.Ref) command.Command {
		c.Ref = ref
		return c
	})
	refusal, isRefused := errors.AsType[*broker.Refusal](err)
	switch {
	case isRefused && refusal.Code == fsm.PreconditionFailed: // The transaction has just ended.
		return response{}, conflict(refusal.Text)
	case err != nil:
		return response{}, err
	}
	return noContent()
}

// transactionRights returns the user's rights on an ID. They have none without permissions in its
// virtual host.
func (r *request) transactionRights(vhost, name string) (rights fsm.TransactionRights) {
	if !r.hasVHostAccess(vhost) {
		return rights
	}
	who := r.principal(vhost)
	r.view(func(s *fsm.State) { rights = s.TransactionRights(who, name) })
	return rights
}

// openTransactionIn returns the transaction for which the readers of a partition wait, or nil.
func openTransactionIn(s *fsm.State, who broker.Principal, serial uint64) *schema.OpenTransaction {
	t, _, isOpen := s.OldestTransaction(serial)
	if !isOpen {
		return nil
	}
	shown := &schema.OpenTransaction{Started: timeOrZero(t.StartMillis), Timeout: timeOrZero(t.StartMillis + t.TimeoutMillis)}
	if s.TransactionRights(who, t.Name).See {
		shown.Name, shown.User = t.Name, t.User
	}
	return shown
}

// groupTransactionHint continues a refusal with the ID of an open transaction that has offsets of
// the group in the path. It returns "" if the user may see no such transaction.
func (r *request) groupTransactionHint() (hint string) {
	who := r.principal(r.vhost())
	r.view(func(s *fsm.State) {
		for v := range s.TransactionsFor(who) {
			if v.OffsetCount == 0 {
				continue
			}
			t, _ := s.TransactionFor(who, v.Name)
			for _, o := range t.Offsets {
				if o.Group == r.pathArgs["group"] {
					hint = fmt.Sprintf(", or abort the transaction of '%s'", excerpt(v.Name))
					return
				}
			}
		}
	})
	return hint
}
