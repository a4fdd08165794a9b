package sqs

import (
	"cmp"
	"maps"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

// Some attributes make a message wait, add it to a batch, or debounce it. They become headers like
// any others, and the state machine validates them.

func hasAttribute(attributes map[string]message.Attribute, class content.HeaderClass) bool {
	for name := range attributes {
		if class.Has(name) {
			return true
		}
	}
	return false
}

// jobAttributes returns the attributes on which the state machine acts.
func (c *call) jobAttributes(attributes map[string]message.Attribute) map[string]message.Attribute {
	const classes = content.ClassDueTime | content.ClassBatch | content.ClassDebounce
	if !hasAttribute(attributes, classes) || c.hasPlainHeaders() {
		return nil
	}
	selected := maps.Clone(attributes)
	maps.DeleteFunc(selected, func(name string, _ message.Attribute) bool { return !classes.Has(name) })
	return selected
}

// hasPlainHeaders reports whether the caller's virtual host has turned off these attributes.
func (c *call) hasPlainHeaders() (plain bool) {
	c.node.View(func(s *fsm.State) { plain = s.HasPlainHeaders(c.who.VHost) })
	return plain
}

// checkJobAttributes refuses a message with a due time or a batch if the feature level is too low
// to support it.
func (c *call) checkJobAttributes(attributes map[string]message.Attribute) error {
	var dueReason, batchReason string
	if hasAttribute(attributes, content.ClassDueTime) {
		dueReason = fsm.DueTimeEarly(c.node.FeatureLevel())
	}
	if hasAttribute(attributes, content.ClassBatch) {
		batchReason = fsm.BatchEarly(c.node.FeatureLevel())
	}
	if reason := cmp.Or(dueReason, batchReason); reason != "" && !c.hasPlainHeaders() {
		return &broker.Refusal{Code: fsm.NotYet, Text: reason + fsm.JobHeadersAdvice}
	}
	return nil
}
