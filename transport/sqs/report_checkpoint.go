package sqs

import (
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

// takeCheckpoint removes the checkpoint from the attributes of a report, and returns it. Unlike
// other attributes, it may be empty, and may have any characters.
func (m *outgoingMessage) takeCheckpoint() (x command.ReportExtras, err error) {
	for _, name := range slices.Sorted(maps.Keys(m.Attributes)) {
		if !strings.EqualFold(name, content.HeaderCheckpoint) {
			continue
		}
		a := m.Attributes[name]
		if x.HasCheckpoint || a.StringValue != "" && len(a.BinaryValue) > 0 {
			return x, newError(codeInvalidParameterValue, "A report must have only one value for %s.", content.HeaderCheckpoint)
		}
		x.HasCheckpoint, x.IsBinary = true, len(a.BinaryValue) > 0
		x.Checkpoint = a.StringValue + string(a.BinaryValue)
		delete(m.Attributes, name)
	}
	return x, nil
}

// setCheckpoint gives a received message the attribute for its checkpoint. It removes one that the
// sender has set, because a follow-up job must not resume from the checkpoint of its parent.
func setCheckpoint(m *message.Message, c fsm.JobCheckpoint) {
	delete(m.Attributes, content.HeaderCheckpoint)
	if c.Value == "" {
		return
	}
	a := message.Attribute{DataType: "String", StringValue: c.Value}
	if c.Binary || message.ValidateBody(c.Value) != nil { // XML cannot have every character.
		a = message.Attribute{DataType: "Binary", BinaryValue: []byte(c.Value)}
	}
	if m.Attributes == nil {
		m.Attributes = map[string]message.Attribute{}
	}
	m.Attributes[content.HeaderCheckpoint] = a
}
