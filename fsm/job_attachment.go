package fsm

import (
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/attachment"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/store"
)

// A job's checkpoint (job_checkpoint.go) and its last error (job_report_error.go) are attachments
// of its message. A note in the store has the attachment's number. It passes to the copies of the
// message when that is forwarded (inheritAttachments), and ends in State.remove (detachAll).

// attachmentTables holds the attachments of a virtual host.
type attachmentTables [attachment.ClassCount]attachment.Table

func noteOf(class attachment.Class) store.Note {
	if class == attachment.Checkpoint {
		return store.Checkpoint
	}
	return store.LastError
}

var attachmentKind = objectKind{
	record: record.KindAttachment, level: feature.Checkpoints,

	objects: func(s *State, _ *allObjects) (objects []kernel.Object) {
		eachAttachmentTable(s, func(v *vhost, class attachment.Class) { objects = v.attachments[class].AppendObjects(objects) })
		return objects
	},
	encodedBytes: func(s *State) (bytes int) {
		eachAttachmentTable(s, func(v *vhost, class attachment.Class) { bytes += v.attachments[class].MemoryBytes() })
		return bytes
	},
	restore:   restoreAttachment,
	check:     checkAttachments,
	dropVHost: dropAttachments,
	keepOnly:  allInAVHost,
	refound: func(s *State) { // A salvage may have lost messages.
		eachMiscountedAttachment(s, func(v *vhost, class attachment.Class, number uint64, references int) {
			setReferences(s, v, class, number, references)
		})
	},
	cost: func(s *State, _ *allObjects, add kernel.Tally) {
		for _, v := range kernel.BySerial(s.vhosts) {
			add(&v.meter, kernel.Checkpoints, v.checkpointBytes())
		}
	},
	limits: func(*State) []fixedLimit {
		return []fixedLimit{{"checkpoint_bytes", checkpointLimit(), (*vhost).checkpointBytes}}
	},
}

// hasAttachments reports whether any message may have an attachment.
func hasAttachments(s *State) bool {
	return s.store.HasNotes(store.Checkpoint) || s.store.HasNotes(store.LastError)
}

// attachmentNumber returns the number of a message's attachment, or 0.
func attachmentNumber(s *State, e store.Entry, class attachment.Class) uint64 {
	return uint64(s.store.Note(e, noteOf(class)))
}

// attach replaces an attachment of a message. An empty value removes it.
func attach(s *State, gen *generation, e store.Entry, class attachment.Class, value attachment.Value) {
	detach(s, gen, e, class)
	if value.Value == "" {
		return
	}
	v, number := gen.vhost, s.nextDelivery()
	s.env.Work += workAttachment + len(value.Value)/attachmentBytesPerWork
	v.attachments[class].Add(&s.env, attachment.Owner{VHost: v.name, Class: class}, number, value)
	v.meterCheckpoints()
	gen.messages.SetNote(e, noteOf(class), int64(number))
}

// These constants give the work of storing an attachment, and of hashing it for the digest.
const (
	workAttachment         = 20
	attachmentBytesPerWork = 64
)

func detach(s *State, gen *generation, e store.Entry, class attachment.Class) {
	number := attachmentNumber(s, e, class)
	if number == 0 {
		return
	}
	gen.messages.SetNote(e, noteOf(class), 0)
	if v := gen.vhost; v != nil { // Otherwise the attachment was deleted with its virtual host.
		setReferences(s, v, class, number, v.attachments[class].References(number)-1)
	}
}

// detachAll is called for a message that is being removed.
func detachAll(s *State, gen *generation, e store.Entry) {
	for class := range attachment.ClassCount {
		detach(s, gen, e, class)
	}
}

// inheritAttachments shares the attachments of the message source with its new copy e.
func inheritAttachments(s *State, gen *generation, e, source store.Entry) {
	for class := range attachment.ClassCount {
		number := attachmentNumber(s, source, class)
		if references := gen.vhost.attachments[class].References(number); references > 0 {
			setReferences(s, gen.vhost, class, number, references+1)
			gen.messages.SetNote(e, noteOf(class), int64(number))
		}
	}
}

func setReferences(s *State, v *vhost, class attachment.Class, number uint64, references int) {
	v.attachments[class].SetReferences(&s.env, number, references)
	v.meterCheckpoints()
}

// attachmentRoom returns by how many bytes the attachments of a class may grow in a virtual host.
func attachmentRoom(s *State, v *vhost, class attachment.Class, limit kernel.SharedLimit) int {
	used := func(v *vhost) int { return v.attachments[class].MemoryBytes() }
	return limit.Room(s.env.Level, sumOverVHosts(s, used), used(v))
}

// sumOverVHosts adds up a figure of all virtual hosts, and counts the work for that.
func sumOverVHosts(s *State, figure func(*vhost) int) (sum int) {
	s.env.Work += len(s.vhosts)
	//fsm:unordered a sum does not depend on the order
	for _, v := range s.vhosts {
		sum += figure(v)
	}
	return sum
}

func dropAttachments(s *State, v *vhost) {
	for class := range attachment.ClassCount {
		for _, number := range v.attachments[class].Numbers() {
			setReferences(s, v, class, number, 0)
		}
	}
}

func eachAttachmentTable(s *State, f func(*vhost, attachment.Class)) {
	for _, v := range kernel.BySerial(s.vhosts) {
		for class := range attachment.ClassCount {
			f(v, class)
		}
	}
}

func restoreAttachment(r *restorer) {
	attachment.Restore(&r.s.env, &r.Reader, r.s.lastDelivery, func(owner attachment.Owner) *attachment.Table {
		if v := r.vhosts[owner.VHost]; v != nil {
			return &v.attachments[owner.Class]
		}
		return nil
	})
}

func checkAttachments(k *checker) {
	eachMiscountedAttachment(k.s, func(_ *vhost, _ attachment.Class, number uint64, references int) {
		k.Failf("attachment %d has miscounted its %d references", number, references)
	})
}

// eachMiscountedAttachment calls f for each attachment whose count of references is wrong, with the
// right count.
func eachMiscountedAttachment(s *State, f func(v *vhost, class attachment.Class, number uint64, references int)) {
	counts := map[uint64]int{}
	for class := range attachment.ClassCount {
		s.store.EachNoted(noteOf(class), func(_ store.Entry, number int64) { counts[uint64(number)]++ })
	}
	eachAttachmentTable(s, func(v *vhost, class attachment.Class) {
		for _, number := range v.attachments[class].Numbers() {
			if v.attachments[class].References(number) != counts[number] {
				f(v, class, number, counts[number])
			}
		}
	})
}
