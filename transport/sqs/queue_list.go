package sqs

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm"
)

// listedQueuesMax is the largest page of a list of queues.
const listedQueuesMax = 1000

// queuePage holds the parameters that select a page of a list of queues.
type queuePage struct {
	MaxResults *int   `json:"MaxResults"`
	NextToken  string `json:"NextToken"`
}

type listQueuesRequest struct {
	QueueNamePrefix string `json:"QueueNamePrefix"`
	queuePage
}

type listQueuesResult struct {
	QueueURLs []string `json:"QueueUrls,omitempty" query:"QueueUrl"`
	NextToken string   `json:"NextToken,omitempty"`
}

func (c *call) listQueues(in *listQueuesRequest) (*listQueuesResult, error) {
	var names []string
	if err := c.read(func(s *fsm.State) { names = s.DurableQueues(c.who.VHost) }); err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, in.QueueNamePrefix) })
	urls, next, err := c.pageOfQueues(names, in.queuePage)
	return &listQueuesResult{urls, next}, err
}

type listDeadLetterSourceQueuesRequest struct {
	QueueURL string `json:"QueueUrl"`
	queuePage
}

type listDeadLetterSourceQueuesResult struct {
	QueueURLs []string `json:"queueUrls" query:"QueueUrl"`
	NextToken string   `json:"NextToken,omitempty"`
}

func (c *call) listDeadLetterSourceQueues(in *listDeadLetterSourceQueuesRequest) (*listDeadLetterSourceQueuesResult, error) {
	name, _, err := c.inspectQueueAt(in.QueueURL)
	if err != nil {
		return nil, err
	}
	var names []string
	c.node.View(func(s *fsm.State) { names = s.DeadLetterSources(c.who.VHost, name) })
	urls, next, err := c.pageOfQueues(names, in.queuePage)
	return &listDeadLetterSourceQueuesResult{urls, next}, err
}

// pageOfQueues returns one page of the sorted names, without the queues for which the user has no
// permission. The token is the page's last name, so it stays valid on every node and after changes.
// As on AWS, there is a token only if the request has MaxResults.
func (c *call) pageOfQueues(names []string, page queuePage) (urls []string, next string, err error) {
	size := listedQueuesMax
	if page.MaxResults != nil {
		if size = *page.MaxResults; size < 1 || size > listedQueuesMax {
			return nil, "", errInvalidValue("MaxResults", size, "MaxResults must be an integer between 1 and 1000.")
		}
	}
	decoded, err := base64.RawURLEncoding.DecodeString(page.NextToken)
	if err != nil {
		return nil, "", errInvalidValue("NextToken", page.NextToken, "It is not the token of an earlier response.")
	}
	last := string(decoded)
	for _, name := range names {
		allowed := false
		if name > last {
			c.node.View(func(s *fsm.State) { allowed = s.MayUseQueue(c.who, name) })
		}
		switch {
		case !allowed:
		case len(urls) < size:
			urls, last = append(urls, c.queueURL(name)), name
		case page.MaxResults != nil:
			return urls, base64.RawURLEncoding.EncodeToString([]byte(last)), nil
		default:
			return urls, "", nil
		}
	}
	return urls, "", nil
}
