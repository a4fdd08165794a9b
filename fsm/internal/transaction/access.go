package transaction

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// As with consumer groups, no permission applies to the name of a transactional ID, and the rights
// follow the topics. In addition, an ID belongs to the user who first initialized it. Producer IDs
// are easy to guess, so every command names its transactional ID, and is checked against the owner.

// Caller says who has sent a command.
type Caller struct {
	*auth.Rights
	Session uint64 // the serial of the session
	Entry   uint64 // the index of the log entry that is being applied
}

func refuse(code kernel.Code, e kernel.TopicError, format string, args ...any) *kernel.Refusal {
	return kernel.Refuse(code, format, args...).As(e)
}

func (id *ID) refuseOtherUser() *kernel.Refusal {
	return refuse(kernel.AccessRefused, kernel.TransactionAccessRefused, "transactional ID '%s' belongs to another user", id.Name)
}

// find returns an ID for its owner.
func (t *Table) find(p *auth.Rights, name string) (*ID, *kernel.Refusal) {
	t.env.Work += workLookup
	id := t.ids.Named(p.VHost, name)
	switch {
	case id == nil:
		return nil, refuse(kernel.NotFound, kernel.TransactionUnknownProducer,
			"transactional ID '%s' has expired, or was never initialized", name)
	case id.owner != p.Actor():
		return nil, id.refuseOtherUser()
	}
	t.enforceTimeout(id)
	return id, nil
}

// findCurrent is like find, but also refuses any producer except the current one.
func (t *Table) findCurrent(p *auth.Rights, name string, producer command.ProducerEpoch) (*ID, *kernel.Refusal) {
	id, r := t.find(p, name)
	if r != nil {
		return nil, r
	}
	return id, t.checkProducer(id, producer)
}

func (t *Table) checkProducer(id *ID, producer command.ProducerEpoch) *kernel.Refusal {
	t.adoptProducerID(id, producer)
	switch {
	case producer.ProducerID < 0:
	case producer == id.producer:
		return nil
	case producer == id.previous && id.state == Aborted:
		return refuse(kernel.PreconditionFailed, kernel.TransactionFenced,
			"the transaction of '%s' has been aborted, possibly by its timeout or by an operator", id.Name)
	case producer.ProducerID == id.producer.ProducerID || producer == id.previous:
		return id.refuseFenced()
	}
	return refuse(kernel.PreconditionFailed, kernel.TransactionUnknownProducer,
		"producer %d does not have the transactional ID '%s'", producer.ProducerID, id.Name)
}

func (id *ID) refuseFenced() *kernel.Refusal {
	return refuse(kernel.PreconditionFailed, kernel.TransactionFenced, "transactional ID '%s' has a newer epoch than its request", id.Name)
}

// adoptProducerID lets an offline recovery follow the cluster. Producer IDs come from the counter
// of deliveries, which does not advance in a diverged state, so that state issues other IDs than
// the log uses. Its epochs are the same.
func (t *Table) adoptProducerID(id *ID, producer command.ProducerEpoch) {
	isSameEpoch := id.producer.ProducerID >= 0 && producer.ProducerID >= 0 && producer.Epoch == id.producer.Epoch
	if isSameEpoch && id.state != Open && t.host.HasDiverged() {
		id.producer = producer
		t.env.MarkDirty(id)
	}
}

// isOrphaned reports whether the owner of an ID has been deleted, or has lost its permissions in
// the virtual host. The state cannot know that about the holder of a token.
func (t *Table) isOrphaned(id *ID) bool {
	if id.owner.Account == 0 {
		return false
	}
	owner := t.users.StoredUser(id.VHost, id.owner.Name)
	return owner.Actor() != id.owner || !t.users.MayEnter(owner)
}

// checkTopics refuses to end the open transaction for a principal that could not have made it.
func (t *Table) checkTopics(p *auth.Rights, id *ID) *kernel.Refusal {
	for i, m := range id.partitions {
		isNewTopic := i == 0 || id.partitions[i-1].Topic != m.Topic
		if isNewTopic && !t.mayProduce(p, m.Topic) {
			return id.refuseTopics()
		}
	}
	for _, o := range id.offsets {
		t.env.Work += kernel.WorkPattern + p.CheckWork()
		if !p.Permission.Read.Matches(o.Topic) {
			return id.refuseTopics()
		}
	}
	return nil
}

func (id *ID) refuseTopics() *kernel.Refusal {
	return refuse(kernel.AccessRefused, kernel.TransactionAccessRefused,
		"the open transaction of '%s' uses a topic for which the user has no permission", id.Name)
}

func (t *Table) mayProduce(p *auth.Rights, topic string) bool {
	t.env.Work += kernel.WorkPattern + p.CheckWork()
	return t.host.MayProduce(p, topic)
}
