package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// objectKind tells snapshots, checks, quotas, the deletion of a virtual host and Refound how to
// treat the objects of one kind. Every function field up to and including cost must be set, so that
// none is forgotten. The functions at the end of this file stand for a step that has nothing to do.
type objectKind struct {
	record uint8  // the first byte of its records
	level  uint32 // the first feature level whose snapshots have it

	// objects lists all objects of the kind, in the order of a snapshot.
	objects func(*State, *allObjects) []kernel.Object
	// restore reads one object from a snapshot.
	restore func(*restorer)
	// check verifies the invariants of the kind.
	check func(*checker)
	// dropVHost removes the objects of a virtual host that is being deleted.
	dropVHost func(*State, *vhost)
	// keepOnly removes what a cluster with only one virtual host must not inherit, after the other
	// virtual hosts have been deleted. See State.RefoundOnly.
	keepOnly func(*State, *extraction)
	// refound adapts the objects to a new cluster. See State.Refound.
	refound func(*State)
	// cost reports the estimated memory of each object, for max-metadata-bytes.
	cost func(*State, *allObjects, kernel.Tally)

	// limits describes the fixed limits on the objects, for State.Limits. It may be nil.
	limits func(*State) []fixedLimit
	// fire handles a deadline if t is of this kind, and reports whether it is. Only kinds in
	// laterKinds whose objects have deadlines and belong to another package set it.
	fire func(s *State, t kernel.Timed) bool

	inOutline  bool // a dry run needs the objects; see Outline
	dropsFirst bool // the objects refer to queues, so dropVHost runs while those still exist

	// These fields preserve released snapshot formats. New kinds leave them unset.
	sharesList   bool // its records continue the list of the previous kind
	extraRecords int  // the records that follow each object, and that its list does not count

	// encodedBytes estimates the size of large objects in a snapshot. It may be nil.
	encodedBytes func(*State) int
}

// objectKinds lists all kinds in the order of a snapshot, so a new one goes at the end. An object
// comes after those that it refers to.
var objectKinds = slices.Concat(earlyKinds, []objectKind{idWindowKind}, laterKinds)

// A snapshot encodes the deduplication windows, which may be huge, while Apply continues. These are
// the kinds before and after them.
var (
	earlyKinds = []objectKind{
		originKind,
		vhostKind,
		userKind,
		permissionKind,
		topicPermissionKind,
		policyObjectKind,
		parameterKind,
		sessionKind,
		exchangeKind,
		queueKind,
		bindingKind,
		channelKind,
		consumerKind,
		producerKind,
	}
	laterKinds = []objectKind{
		moveKind,
		auditKind,
		signOutKind,
		accessKeyKind,
		defaultsKind,
		scheduleKind,
		feedKind,
		reportKind,
		batchProducerKind,
		groupKind,
		groupOffsetKind,
		runningJobKind,
		batchKind,
		debouncedJobKind,
		transactionalIDKind,
		attachmentKind,
		uniqueJobKind,
	}
)

// everyObject returns all objects of the state.
func (s *State) everyObject(all *allObjects) (objects []kernel.Object) {
	for _, kind := range objectKinds {
		objects = append(objects, kind.objects(s, all)...)
	}
	return append(objects, s.next.objects()...)
}

// dropKinds removes the objects of a virtual host whose kinds have the given value of dropsFirst.
func (s *State) dropKinds(v *vhost, first bool) {
	for _, kind := range objectKinds {
		if kind.dropsFirst == first {
			kind.dropVHost(s, v)
		}
	}
}

// snapshotLists groups the kinds that a feature level has by their list in a snapshot.
func snapshotLists(kinds []objectKind, level uint32) (lists [][]objectKind) {
	for _, kind := range kinds {
		switch {
		case kind.level > level:
		case kind.sharesList:
			lists[len(lists)-1] = append(lists[len(lists)-1], kind)
		default:
			lists = append(lists, []objectKind{kind})
		}
	}
	return lists
}

// encodeKinds appends the lists of the given kinds to a snapshot.
func (s *State) encodeKinds(dst []byte, kinds []objectKind, all *allObjects) []byte {
	version := record.VersionAt(s.env.Level)
	for _, list := range snapshotLists(kinds, s.env.Level) {
		objects, count := make([][]kernel.Object, len(list)), 0
		for i, kind := range list {
			objects[i] = kind.objects(s, all)
			count += len(objects[i]) / (1 + kind.extraRecords)
		}
		dst = record.PutUint(dst, uint64(count))
		for i, kind := range list {
			if kind.encodedBytes != nil {
				// Growing the buffer step by step would copy it several times while Apply waits.
				dst = slices.Grow(dst, kind.encodedBytes(s))
			}
			for _, o := range objects[i] {
				dst = version.End(o.Encode(dst))
			}
		}
	}
	return dst
}

// restoreKinds reads what encodeKinds wrote.
func (r *restorer) restoreKinds(kinds []objectKind) {
	for _, list := range snapshotLists(kinds, r.Level) {
		r.Records(func() {
			// If no kind matches, the first one reports the error.
			i := slices.IndexFunc(list, func(kind objectKind) bool { return r.NextIs(kind.record) })
			list[max(i, 0)].restore(r)
		})
	}
}

// checkedWithAnother is the check of a kind whose objects belong to those of another kind.
func checkedWithAnother(*checker) {}

// droppedWithAnother is the dropVHost of a kind whose objects are deleted with those of another
// kind.
func droppedWithAnother(*State, *vhost) {}

// notInAVHost is the dropVHost of a kind whose objects outlive virtual hosts.
func notInAVHost(*State, *vhost) {}

// allInAVHost is the keepOnly of a kind whose objects each belong to a virtual host, so that
// deleting the other virtual hosts leaves the right ones.
func allInAVHost(*State, *extraction) {}

// ofNoTenant is the keepOnly of a kind whose objects reveal nothing about virtual hosts or users.
func ofNoTenant(*State, *extraction) {}

// keptAsTheyAre is the refound of a kind that does not depend on the old cluster.
func keptAsTheyAre(*State) {}

// limitedOtherwise is the cost function of a kind that does not count toward max-metadata-bytes,
// because only administrators create it or because it has a small limit of its own.
// TestMetadataQuota lists these kinds with their reasons.
func limitedOtherwise(*State, *allObjects, kernel.Tally) {}
