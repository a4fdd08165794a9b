package fsm

import (
	"bytes"
	"math"

	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// By the time of its ack, a job's properties have left the CPU's cache, or are in a data file.
// Reading the type from them would cost more than the rest of the ack. Each replica therefore reads
// it when the job arrives, and keeps a number for it in the message's label. Labels are node-local,
// and never change what is counted.

const (
	labelUnread    store.Label = iota // as after a restore; an ack reads the properties
	labelUnlisted                     // there was no room for the type; an ack reads the properties
	labelUntyped                      // the job has no type
	labelFirstType                    // the first of jobTypeLabels.names

	labelsPerVHostMax = math.MaxUint8 + 1 - int(labelFirstType)
)

// jobTypeLabels numbers the types of a virtual host. It never forgets one, because any message may
// still have its label. All virtual hosts together have at most JobTypesMax.
type jobTypeLabels struct {
	names  [][]byte
	byName map[string]store.Label
}

// labelJob gives a new message the label of its type, unless it has got it for another queue.
func (s *State) labelJob(v *vhost, m store.Message, a *arrival) {
	if s.store.Label(m) != labelUnread {
		return
	}
	name := a.jobType
	if len(name) == 0 {
		name = scanJobType(a.content.Properties)
	}
	s.store.SetLabel(m, s.labelOfType(&v.jobTypes.labels, name))
}

func scanJobType(properties []byte) []byte {
	var id job.Identity
	id.Scan(properties)
	return id.Type
}

// labelOfType returns the label of a type, and creates it if the limits allow.
func (s *State) labelOfType(labels *jobTypeLabels, name []byte) store.Label {
	if len(name) == 0 {
		return labelUntyped
	}
	if label, found := labels.byName[string(name)]; found {
		return label
	}
	if len(labels.names) >= labelsPerVHostMax || s.jobTypeLabels >= JobTypesMax {
		return labelUnlisted
	}
	if labels.byName == nil {
		labels.byName = map[string]store.Label{}
	}
	label := labelFirstType + store.Label(len(labels.names))
	labels.byName[string(name)] = label
	labels.names = append(labels.names, bytes.Clone(name))
	s.jobTypeLabels++
	return label
}

// jobTypeOf returns the type of a queued job, which is empty if it has none.
func (s *State) jobTypeOf(v *vhost, m store.Message) []byte {
	label, names := s.store.Label(m), v.jobTypes.labels.names
	if label == labelUntyped {
		return nil
	}
	if i := int(label) - int(labelFirstType); i >= 0 && i < len(names) {
		return names[i]
	}
	return scanJobType(s.store.Unchecked(m).Properties)
}

// dropJobLabels frees the labels of a virtual host that is being deleted.
func (s *State) dropJobLabels(v *vhost) { s.jobTypeLabels -= len(v.jobTypes.labels.names) }
