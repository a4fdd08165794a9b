package fsm

import (
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// encode appends the scheduler to the encoding of its queue, or nothing if sc is nil. The store
// encodes the key index itself.
func (sc *scheduler) encode(dst []byte) []byte {
	if sc == nil {
		return dst
	}
	index := uint64(0)
	if sc.keys != nil {
		index = sc.keys.Serial()
	}
	dst = putInt(putUint(dst, index), int64(sc.bucket))
	dst = putUint(append(dst, bits(sc.asleep)), uint64(len(sc.crowdedKeys)))
	for i := range sc.crowdedKeys {
		dst = append(dst, sc.crowdedKeys[i][:]...)
	}
	return dst
}

// scheduler reads the scheduler of a queue whose effective arguments are known. present is the
// queue's flag that announces it.
func (r *restorer) scheduler(q *queue, present bool) {
	settings := &q.args.Scheduling
	if present != (*settings != arguments.Scheduling{}) {
		r.fail(errSnapshotValue)
	}
	if r.err == nil && present {
		r.schedulerFields(q)
	}
	if r.err == nil && !q.generationsUse(q.keys()) {
		r.fail(errSnapshotReference)
	}
}

func (r *restorer) schedulerFields(q *queue) {
	settings := &q.args.Scheduling
	index := r.uint(r.s.lastSerial)
	sc := &scheduler{rate: compileRate(settings.QueueLimits.Rate), bucket: store.Bucket(r.int()), asleep: r.flags()(0)}
	r.each(func() {
		var id store.KeyID
		for i := range id {
			id[i] = r.uint8()
		}
		sc.crowdedKeys = append(sc.crowdedKeys, id)
	})
	q.scheduler = sc
	switch keys := r.s.store.KeyIndex(index); {
	case sc.bucket < 0 || len(sc.crowdedKeys) > 0 && !q.dropsKeyHeads() ||
		(index == 0) != (settings.KeyFrom.Kind == arguments.KeyNone):
		r.fail(errSnapshotValue)
	case index == 0:
	case keys == nil || keys.Ordered() != settings.KeyOrdered || !q.generationsUse(keys):
		r.fail(errSnapshotReference)
	default:
		q.useKeys(keys)
	}
}

// generationsUse reports whether none of a restored queue's messages belongs to another key index.
func (q *queue) generationsUse(keys *store.KeyIndex) bool {
	for _, gen := range q.generations {
		if used := gen.messages.Keys(); used != nil && used != keys {
			return false
		}
	}
	return true
}

// reindexContinuation restores the continuation that reindexes a queue. The queue may have been
// deleted since the continuation began.
func (r *restorer) reindexContinuation(cont *continuation, serial uint64) {
	if cont.reindexSerial = serial; serial == 0 {
		r.fail(errSnapshotValue)
	}
	if q := r.s.targets[route.Dest(serial)].queue; q != nil {
		q.hasReindexContinuation = true
	}
}
