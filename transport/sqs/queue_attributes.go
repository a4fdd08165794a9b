package sqs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// queueAttribute describes an attribute that a client can set.
type queueAttribute struct {
	// initial is the value of a new queue, or "" if it has none.
	initial  string
	fifoOnly bool
	// normalize returns the form in which a value is stored, or why it is invalid. An empty result
	// removes the attribute.
	normalize func(value string) (stored, problem string)
}

// queueAttributes returns the attributes that a client can set, by name.
func queueAttributes() map[string]queueAttribute {
	boolean := choiceAttribute("true", "false")
	return map[string]queueAttribute{
		"VisibilityTimeout":             {initial: "30", normalize: numberAttribute(0, 43_200)},
		"MaximumMessageSize":            {initial: "1048576", normalize: numberAttribute(1024, 1<<20)},
		"ReceiveMessageWaitTimeSeconds": {initial: "0", normalize: numberAttribute(0, 20)},
		fsm.AttributeRetention:          {initial: "345600", normalize: numberAttribute(60, 1_209_600)},
		fsm.AttributeDelay:              {initial: "0", normalize: numberAttribute(0, 900)},
		fsm.AttributeFIFOQueue:          {initial: "true", fifoOnly: true, normalize: boolean},
		"ContentBasedDeduplication":     {initial: "false", fifoOnly: true, normalize: boolean},
		fsm.AttributeQueueScope:         {initial: "queue", fifoOnly: true, normalize: choiceAttribute("queue", "messageGroup")},
		"FifoThroughputLimit":           {initial: "perQueue", fifoOnly: true, normalize: choiceAttribute("perQueue", "perMessageGroupId")},
		"RedriveAllowPolicy":            {normalize: normalizeRedriveAllowPolicy},
		"RedrivePolicy":                 {}, // see parseRedrivePolicy

		// These have no effect. They are accepted because common provisioning tools set them.
		"Policy":                       {normalize: normalizeAccessPolicy},
		"SqsManagedSseEnabled":         {initial: "false", normalize: boolean},
		"KmsDataKeyReusePeriodSeconds": {normalize: numberAttribute(60, 86_400)},
		"KmsMasterKeyId":               {normalize: rejectKMSKey},
	}
}

func numberAttribute(lowest, highest int) func(string) (string, string) {
	return func(value string) (string, string) {
		n, err := strconv.Atoi(value)
		if err != nil || n < lowest || n > highest {
			return "", fmt.Sprintf("It must be an integer from %d to %d.", lowest, highest)
		}
		return strconv.Itoa(n), ""
	}
}

func choiceAttribute(choices ...string) func(string) (string, string) {
	return func(value string) (string, string) {
		if i := slices.IndexFunc(choices, func(c string) bool { return strings.EqualFold(c, value) }); i >= 0 {
			return choices[i], ""
		}
		return "", "It must be " + strings.Join(choices, " or ") + "."
	}
}

func normalizeAccessPolicy(value string) (stored, problem string) {
	if value != "" && !(utf8.ValidString(value) && json.Valid([]byte(value)) && strings.TrimSpace(value)[0] == '{') {
		return "", "It must be a JSON object."
	}
	return value, ""
}

func rejectKMSKey(value string) (stored, problem string) {
	if value != "" {
		return "", "TriageMQ does not support KMS. Encrypt the volume of the data directory instead."
	}
	return "", ""
}

// newQueueDefaults returns the attributes that a new queue has unless the request sets them.
func newQueueDefaults(fifo bool) content.Table {
	defaults := content.Table{{Name: fsm.AttributeGroups, Value: "true"}}
	for name, a := range queueAttributes() {
		if a.initial != "" && (fifo || !a.fifoOnly) {
			defaults = append(defaults, content.Field{Name: name, Value: a.initial})
		}
	}
	return defaults
}

// parseQueueAttributes validates the attributes of a request, and returns them as changes to the
// stored ones. current is nil for a new queue.
func (c *call) parseQueueAttributes(queue string, fifo bool, given, current map[string]string) (changes content.Table, err error) {
	known, result := queueAttributes(), map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		a, exists := known[name]
		switch {
		case !fifo && (name == fsm.AttributeQueueScope || name == "FifoThroughputLimit"):
			return nil, newError(codeInvalidAttributeName, "You can specify the %s only when FifoQueue is set to true.", name)
		case !exists || a.fifoOnly && !fifo: // As on AWS, this includes FifoQueue with the value false.
			return nil, errAttributeName(name)
		case name == fsm.AttributeFIFOQueue && !strings.EqualFold(given[name], "true"):
			return nil, errAttributeValue(name, "Modifying queue type is not supported.")
		case name == "RedrivePolicy":
			stored, err := c.parseRedrivePolicy(queue, fifo, given[name])
			if err != nil {
				return nil, err
			}
			maps.Copy(result, stored)
		default:
			var problem string
			if result[name], problem = a.normalize(given[name]); problem != "" {
				return nil, errAttributeValue(name, problem)
			}
		}
	}
	after := func(name string) string { return cmp.Or(result[name], current[name]) }
	if after("FifoThroughputLimit") == "perMessageGroupId" && after(fsm.AttributeQueueScope) != "messageGroup" {
		return nil, errAttributeValue("FifoThroughputLimit", "perMessageGroupId needs the DeduplicationScope messageGroup.")
	}
	for name, value := range result {
		f := content.Field{Name: name}
		if value != "" {
			f.Value = value
		}
		changes = append(changes, f)
	}
	return changes, nil
}

func errAttributeName(name string) error {
	return newError(codeInvalidAttributeName, "Unknown Attribute %.200s.", name)
}

func errAttributeValue(name, problem string) error {
	return newError(codeInvalidAttributeValue, "Invalid value for the parameter %s. Reason: %s", name, problem)
}

type setQueueAttributesRequest struct {
	QueueURL   string            `json:"QueueUrl"`
	Attributes map[string]string `json:"Attributes" query:"Attribute"`
}

func (c *call) setQueueAttributes(in *setQueueAttributesRequest) (*noResult, error) {
	name, view, err := c.inspectQueueAt(in.QueueURL)
	if err != nil {
		return nil, err
	}
	if len(in.Attributes) == 0 {
		return nil, errMissing("Attribute.Name")
	}
	changes, err := c.parseQueueAttributes(name, view.Attributes[fsm.AttributeFIFOQueue] == "true", in.Attributes, view.Attributes)
	if err != nil {
		return nil, err
	}
	return c.changeQueue(in.QueueURL, func(ref command.Ref, request uint64, name string) command.Command {
		return &command.SetAttributes{Ref: ref, Request: request, Name: name, Attributes: changes.Append(nil)}
	})
}

type getQueueAttributesRequest struct {
	QueueURL       string   `json:"QueueUrl"`
	AttributeNames []string `json:"AttributeNames" query:"AttributeName"`
}

type getQueueAttributesResult struct {
	Attributes map[string]string `json:"Attributes,omitempty" query:"Attribute"`
}

func (c *call) getQueueAttributes(in *getQueueAttributesRequest) (*getQueueAttributesResult, error) {
	queue, view, err := c.inspectQueueAt(in.QueueURL)
	if err != nil {
		return nil, err
	}
	all, selected := c.shownQueueAttributes(queue, &view), map[string]string{}
	for _, name := range in.AttributeNames {
		switch value, exists := all[name]; {
		case name == "All":
			maps.Copy(selected, all)
		case !exists:
			return nil, errAttributeName(name)
		default:
			selected[name] = value
		}
	}
	maps.DeleteFunc(selected, func(_, value string) bool { return value == "" })
	return &getQueueAttributesResult{selected}, nil
}

// shownQueueAttributes returns every attribute that a client can ask for. The value of one that the
// queue does not have is "".
func (c *call) shownQueueAttributes(queue string, view *fsm.AttributesView) map[string]string {
	all := map[string]string{
		"QueueArn":                              c.queueARN(queue),
		"CreatedTimestamp":                      strconv.FormatInt(view.CreatedMillis/1000, 10),
		"LastModifiedTimestamp":                 strconv.FormatInt(view.ModifiedMillis/1000, 10),
		"ApproximateNumberOfMessages":           strconv.Itoa(view.Visible),
		"ApproximateNumberOfMessagesNotVisible": strconv.Itoa(view.InFlight),
		"ApproximateNumberOfMessagesDelayed":    strconv.Itoa(view.Delayed),
	}
	fifo := view.Attributes[fsm.AttributeFIFOQueue] == "true"
	for name, a := range queueAttributes() {
		// A queue that was declared over AMQP has the defaults, except that it keeps its messages
		// without a time limit.
		if all[name] = view.Attributes[name]; all[name] == "" && (fifo || !a.fifoOnly) && name != fsm.AttributeRetention {
			all[name] = a.initial
		}
	}
	all["RedrivePolicy"] = c.formatRedrivePolicy(view.Attributes)
	return all
}
