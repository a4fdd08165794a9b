package sqs

import (
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

type topicTag struct {
	Key   string `json:"Key"`
	Value string `json:"Value"`
}

// topicTagsRequest is the request of all three actions for tags.
type topicTagsRequest struct {
	ResourceARN string     `json:"ResourceArn"`
	Tags        []topicTag `json:"Tags"`
	TagKeys     []string   `json:"TagKeys"`
}

type topicTagsResult struct {
	Tags []topicTag `json:"Tags"`
}

type emptyTagsResult struct{}

func parseTopicTags(list []topicTag) (map[string]string, error) {
	const valueLengthMax = 256
	if len(list) > fsm.TagsMax {
		return nil, errTooManyTopicTags()
	}
	tags := make(map[string]string, len(list))
	for _, tag := range list {
		switch _, repeated := tags[tag.Key]; {
		case repeated:
			return nil, errInvalidParameter("Duplicated keys are not allowed.")
		case !isTopicTagKey(tag.Key) || utf8.RuneCountInString(tag.Value) > valueLengthMax:
			return nil, errInvalidParameter("Tags Reason: A key must have 1 to 128 characters, and a value at most %d", valueLengthMax)
		}
		tags[tag.Key] = tag.Value
	}
	return tags, nil
}

func errTooManyTopicTags() error {
	return newError(codeTagLimitExceeded, "A topic can have at most %d tags.", fsm.TagsMax)
}

func isTopicTagKey(key string) bool {
	return key != "" && utf8.RuneCountInString(key) <= 128 && len(key) <= command.ShortStringBytesMax
}

// readTaggedTopic is readTopic with the error code of the actions for tags.
func (c *call) readTaggedTopic(arn string) (*topicState, error) {
	t, err := c.readTopic("ResourceArn", arn)
	if err != nil && ignoreNotFound(err) == nil {
		err = newError(codeTagResourceNotFound, "Resource does not exist")
	}
	return t, err
}

func (c *call) tagTopic(in *topicTagsRequest) (*emptyTagsResult, error) {
	tags, err := parseTopicTags(in.Tags)
	if err != nil {
		return nil, err
	}
	t, err := c.readTaggedTopic(in.ResourceARN)
	if err != nil {
		return nil, err
	}
	all := maps.Clone(tags)
	if maps.Copy(all, t.Tags); len(all) > fsm.TagsMax {
		return nil, errTooManyTopicTags()
	}
	return nil, c.changeTopic(t.name, nil, encodeStrings(tags))
}

func (c *call) untagTopic(in *topicTagsRequest) (*emptyTagsResult, error) {
	t, err := c.readTaggedTopic(in.ResourceARN)
	if err != nil {
		return nil, err
	}
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(t.Tags)), func(key string) bool { return !slices.Contains(in.TagKeys, key) })
	return nil, c.changeTopic(t.name, nil, encodeRemovals(keys))
}

func (c *call) listTopicTags(in *topicTagsRequest) (*topicTagsResult, error) {
	t, err := c.readTaggedTopic(in.ResourceARN)
	if err != nil {
		return nil, err
	}
	result := new(topicTagsResult)
	for _, key := range slices.Sorted(maps.Keys(t.Tags)) {
		result.Tags = append(result.Tags, topicTag{key, t.Tags[key]})
	}
	return result, nil
}
