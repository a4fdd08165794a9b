package sqs

import (
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// These limits count characters.
const (
	queueTagKeyLengthMax   = 128
	queueTagValueLengthMax = 256
)

type tagQueueRequest struct {
	QueueURL string            `json:"QueueUrl"`
	Tags     map[string]string `json:"Tags" query:"Tag,Key,Value"`
}

func (c *call) tagQueue(in *tagQueueRequest) (*noResult, error) {
	tags, err := parseQueueTags(in.Tags)
	if err != nil {
		return nil, err
	}
	return c.changeQueueTags(in.QueueURL, tags, "Tags")
}

type untagQueueRequest struct {
	QueueURL string   `json:"QueueUrl"`
	TagKeys  []string `json:"TagKeys" query:"TagKey"`
}

func (c *call) untagQueue(in *untagQueueRequest) (*noResult, error) {
	var removals content.Table
	for _, key := range in.TagKeys {
		if err := checkQueueTag(key, ""); err != nil {
			return nil, err
		}
		removals = append(removals, content.Field{Name: key})
	}
	return c.changeQueueTags(in.QueueURL, removals, "TagKeys")
}

func (c *call) changeQueueTags(queueURL string, changes content.Table, parameter string) (*noResult, error) {
	if len(changes) == 0 {
		return nil, errMissing(parameter)
	}
	return c.changeQueue(queueURL, func(ref command.Ref, request uint64, name string) command.Command {
		return &command.SetAttributes{Ref: ref, Request: request, Name: name, Tags: changes.Append(nil)}
	})
}

type listQueueTagsResult struct {
	Tags map[string]string `json:"Tags,omitempty" query:"Tag,Key,Value"`
}

func (c *call) listQueueTags(in *queueRequest) (*listQueueTagsResult, error) {
	_, view, err := c.inspectQueueAt(in.QueueURL)
	return &listQueueTagsResult{view.Tags}, err
}

func parseQueueTags(tags map[string]string) (table content.Table, err error) {
	if len(tags) > fsm.TagsMax {
		return nil, newError(codeInvalidParameterValue, "Too many tags added for queue. A queue can have at most %d.", fsm.TagsMax)
	}
	for key, value := range tags {
		if err := checkQueueTag(key, value); err != nil {
			return nil, err
		}
		table = append(table, content.Field{Name: key, Value: value})
	}
	return table, nil
}

func checkQueueTag(key, value string) error {
	switch {
	case key == "" || !utf8.ValidString(key) || utf8.RuneCountInString(key) > queueTagKeyLengthMax || len(key) > command.ShortStringBytesMax:
		return newError(codeInvalidParameterValue, "A tag's key must have 1 to %d characters, and at most %d bytes.", queueTagKeyLengthMax, command.ShortStringBytesMax)
	case !utf8.ValidString(value) || utf8.RuneCountInString(value) > queueTagValueLengthMax:
		return newError(codeInvalidParameterValue, "A tag's value can have at most %d characters.", queueTagValueLengthMax)
	}
	return nil
}
