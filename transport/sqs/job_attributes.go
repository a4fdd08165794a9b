package sqs

import (
	"cmp"
	"maps"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

// Some attributes make a message wait, add it to a batch, debounce it or give it a key. They become
// headers like any others, and the state machine validates them.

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
	const classes = content.ClassDueTime | content.ClassBatch | content.ClassDebounce | content.ClassKey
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

// checkJobAttributes refuses a message with a due time, a batch or a key if the feature level is
// too low to support it.
func (c *call) checkJobAttributes(attributes map[string]message.Attribute) error {
	var dueReason, batchReason, keyReason string
	if hasAttribute(attributes, content.ClassDueTime) {
		dueReason = fsm.DueTimeEarly(c.node.FeatureLevel())
	}
	if hasAttribute(attributes, content.ClassBatch) {
		batchReason = fsm.BatchEarly(c.node.FeatureLevel())
	}
	if hasAttribute(attributes, content.ClassKey) {
		keyReason = fsm.JobKeysEarly(c.node.FeatureLevel())
	}
	if reason := cmp.Or(dueReason, batchReason, keyReason); reason != "" && !c.hasPlainHeaders() {
		return &broker.Refusal{Code: fsm.NotYet, Text: reason + fsm.JobHeadersAdvice}
	}
	return nil
}
