package sqs

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
)

type textMap = map[string]string

func TestQueueLifecycle(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		c.mustFail("GetQueueUrl", getQueueURLRequest{QueueName: "jobs"}, codeQueueDoesNotExist, "does not exist")
		url := c.createQueue("jobs", textMap{"DelaySeconds": "05"})
		var found queueURLResult
		if c.must("GetQueueUrl", getQueueURLRequest{QueueName: "jobs"}, &found); url != c.url("jobs") || found.QueueURL != url {
			t.Errorf("the URLs are %s and %s, want %s", url, found.QueueURL, c.url("jobs"))
		}
		got := c.attributes("jobs") // A bare name works as the URL.
		want := textMap{
			"VisibilityTimeout": "30", "MaximumMessageSize": "1048576", "MessageRetentionPeriod": "345600", "DelaySeconds": "5",
			"ReceiveMessageWaitTimeSeconds": "0", "SqsManagedSseEnabled": "false", "QueueArn": c.arn("jobs"),
			"ApproximateNumberOfMessages": "0", "ApproximateNumberOfMessagesNotVisible": "0", "ApproximateNumberOfMessagesDelayed": "0",
			"CreatedTimestamp": got["CreatedTimestamp"], "LastModifiedTimestamp": got["CreatedTimestamp"],
		}
		if !maps.Equal(got, want) || len(got["CreatedTimestamp"]) != 10 {
			t.Errorf("attributes = %v, want %v with times in seconds", got, want)
		}
		c.createQueue("jobs", nil)
		c.createQueue("jobs", textMap{"DelaySeconds": "5", "VisibilityTimeout": "30"})
		c.mustFail("CreateQueue", createQueueRequest{QueueName: "jobs", Attributes: textMap{"DelaySeconds": "6"}}, codeQueueNameExists, "same name and a different value for attribute DelaySeconds")
		c.must("PurgeQueue", queueRequest{url}, nil)
		c.must("DeleteQueue", queueRequest{url}, nil)
		for _, action := range []string{"DeleteQueue", "PurgeQueue", "GetQueueAttributes", "ListQueueTags", "ListDeadLetterSourceQueues"} {
			c.mustFail(action, queueRequest{url}, codeQueueDoesNotExist, "")
			c.mustFail(action, queueRequest{}, codeMissingParameter, "QueueUrl")
		}
		c.mustFail("AddPermission", queueRequest{url}, codeUnsupportedOperation, "IAM")

		var audit []string
		c.node.View(func(s *fsm.State) {
			s.Acts(0, func(a *fsm.ActView) bool {
				if a.Refused == 0 && a.User == "guest" && a.Path == c.arn("jobs") {
					audit = append(audit, a.Method)
				}
				return true
			})
		})
		if want := []string{"DeleteQueue", "PurgeQueue", "CreateQueue"}; !slices.Equal(audit, want) {
			t.Errorf("the audit log has the changes %v, want %v", audit, want)
		}
	})
}

func TestInvalidQueuesAreNotCreated(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		for _, bad := range []struct {
			name       string
			attributes textMap
			code       errorCode
		}{
			{"", nil, codeMissingParameter},
			{"a.b", nil, codeInvalidParameterValue},
			{strings.Repeat("q", 81), nil, codeInvalidParameterValue},
			{"q.fifo", nil, codeInvalidParameterValue},
			{"q", textMap{"FifoQueue": "true"}, codeInvalidParameterValue},
			{strings.Repeat("q", 76) + ".fifo", textMap{"FifoQueue": "true"}, codeInvalidParameterValue},
			{"q", textMap{"FifoQueue": "yes"}, codeInvalidAttributeName},
			{"q", textMap{"FifoQueue": "false"}, codeInvalidAttributeName},
			{"q", textMap{"DeduplicationScope": "queue"}, codeInvalidAttributeName},
			{"q", textMap{"ContentBasedDeduplication": "true"}, codeInvalidAttributeName},
			{"q", textMap{"QueueArn": "x"}, codeInvalidAttributeName},
			{"q", textMap{"MessageGroups": "false"}, codeInvalidAttributeName},
			{"q", textMap{"VisibilityTimeout": "43201"}, codeInvalidAttributeValue},
			{"q", textMap{"MaximumMessageSize": "1023"}, codeInvalidAttributeValue},
			{"q", textMap{"DelaySeconds": ""}, codeInvalidAttributeValue},
			{"q", textMap{"KmsMasterKeyId": "alias/x"}, codeInvalidAttributeValue},
			{"q", textMap{"Policy": "[]"}, codeInvalidAttributeValue},
			{"q", textMap{"RedriveAllowPolicy": `{"redrivePermission":"byQueue"}`}, codeInvalidAttributeValue},
			{"q.fifo", textMap{"FifoQueue": "true", "FifoThroughputLimit": "perMessageGroupId"}, codeInvalidAttributeValue},
		} {
			c.mustFail("CreateQueue", createQueueRequest{QueueName: bad.name, Attributes: bad.attributes}, bad.code, "")
		}
		var list listQueuesResult
		if c.must("ListQueues", listQueuesRequest{QueueNamePrefix: "q"}, &list); len(list.QueueURLs) > 0 {
			t.Errorf("the queues %v were created", list.QueueURLs)
		}
	})
}

func TestSetQueueAttributes(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		url := c.createQueue("q.fifo", textMap{"Policy": "{}"})
		c.must("SetQueueAttributes", setQueueAttributesRequest{url, textMap{"ContentBasedDeduplication": "True", "Policy": ""}}, nil)
		var got getQueueAttributesResult
		c.must("GetQueueAttributes", getQueueAttributesRequest{url, []string{"ContentBasedDeduplication", "DeduplicationScope", "Policy"}}, &got)
		if want := (textMap{"ContentBasedDeduplication": "true", "DeduplicationScope": "queue"}); !maps.Equal(got.Attributes, want) {
			t.Errorf("attributes = %v, want %v", got.Attributes, want)
		}
		c.mustFail("SetQueueAttributes", setQueueAttributesRequest{url, textMap{"FifoQueue": "false"}}, codeInvalidAttributeValue, "queue type")
		c.must("SetQueueAttributes", setQueueAttributesRequest{url, textMap{"FifoQueue": "true"}}, nil)
		c.mustFail("SetQueueAttributes", setQueueAttributesRequest{c.createQueue("q", nil), textMap{"FifoQueue": "true"}}, codeInvalidAttributeName, "FifoQueue")
		c.mustFail("GetQueueAttributes", getQueueAttributesRequest{url, []string{"Colour"}}, codeInvalidAttributeName, "Colour")
	})
}

func TestRedrivePolicyAttribute(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		policy := func(target, count string) textMap {
			return textMap{"RedrivePolicy": `{"deadLetterTargetArn":"` + c.arn(target) + `","maxReceiveCount":` + count + `}`}
		}
		dead := c.createQueue("dead", textMap{"RedriveAllowPolicy": `{"redrivePermission":"byQueue","sourceQueueArns":["` + c.arn("q") + `"]}`})
		c.createQueue("dead.fifo", nil)
		url := c.createQueue("q", policy("dead", `"3"`))
		if got, want := c.attributes(url)["RedrivePolicy"], policy("dead", "3")["RedrivePolicy"]; got != want {
			t.Errorf("RedrivePolicy = %s, want %s", got, want)
		}
		c.mustFail("CreateQueue", createQueueRequest{QueueName: "q", Attributes: policy("dead", "4")}, codeQueueNameExists, "attribute RedrivePolicy")
		c.mustFail("CreateQueue", createQueueRequest{QueueName: "other", Attributes: policy("dead", "3")}, codeInvalidParameterValue, "RedriveAllowPolicy")
		for reason, bad := range map[string]textMap{
			"does not exist": policy("none", "3"), "same type": policy("dead.fifo", "3"), "from 1 to 1000": policy("dead", "1001"),
			"valid JSON": policy("dead", `3,"x":1`), "mandatory": {"RedrivePolicy": "{}"},
		} {
			c.mustFail("SetQueueAttributes", setQueueAttributesRequest{url, bad}, codeInvalidParameterValue, reason)
		}
		var sources listDeadLetterSourceQueuesResult
		if c.must("ListDeadLetterSourceQueues", queueRequest{dead}, &sources); !slices.Equal(sources.QueueURLs, []string{url}) {
			t.Errorf("sources = %v, want %s", sources.QueueURLs, url)
		}
		c.must("SetQueueAttributes", setQueueAttributesRequest{url, textMap{"RedrivePolicy": ""}}, nil)
		if got, has := c.attributes(url)["RedrivePolicy"]; has {
			t.Errorf("RedrivePolicy = %q after its removal", got)
		}
	})
}

func TestListQueuesInPages(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		want := []string{c.createQueue("a1", nil), c.createQueue("a2", nil), c.createQueue("a3", nil)}
		c.createQueue("b", nil)
		var first, second listQueuesResult
		c.must("ListQueues", listQueuesRequest{"a", queuePage{MaxResults: new(2)}}, &first)
		c.must("ListQueues", listQueuesRequest{"a", queuePage{new(1), first.NextToken}}, &second)
		if !slices.Equal(first.QueueURLs, want[:2]) || !slices.Equal(second.QueueURLs, want[2:]) || second.NextToken != "" {
			t.Errorf("the pages are %v and %v, want %v and no further token", first, second, want)
		}
		c.mustFail("ListQueues", listQueuesRequest{"", queuePage{MaxResults: new(0)}}, codeInvalidParameterValue, "MaxResults")
		c.mustFail("ListQueues", listQueuesRequest{"", queuePage{NextToken: "?"}}, codeInvalidParameterValue, "NextToken")
	})
}

func TestQueueTags(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		c.must("CreateQueue", createQueueRequest{QueueName: "q", Tags: textMap{"a": "1", "b": "2"}}, nil)
		c.must("TagQueue", tagQueueRequest{"q", textMap{"b": "", "c": "<\r>"}}, nil)
		c.must("UntagQueue", untagQueueRequest{"q", []string{"a", "missing"}}, nil)
		var got listQueueTagsResult
		if c.must("ListQueueTags", queueRequest{"q"}, &got); !maps.Equal(got.Tags, textMap{"b": "", "c": "<\r>"}) {
			t.Errorf("tags = %q, want b and c", got.Tags)
		}
		c.mustFail("TagQueue", tagQueueRequest{"q", textMap{strings.Repeat("é", 128): ""}}, codeInvalidParameterValue, "key")
		c.mustFail("TagQueue", tagQueueRequest{QueueURL: "q"}, codeMissingParameter, "Tags")
	})
}

func TestRefusedCreationIsAudited(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.check(c.node.PutPermission(c.ctx, fsm.PermissionView{VHost: "/", User: "guest", Configure: "^other$"}))
	c.mustFail("CreateQueue", createQueueRequest{QueueName: "jobs"}, codeAccessDenied, "")
	var refused []string
	c.node.View(func(s *fsm.State) {
		s.Acts(0, func(a *fsm.ActView) bool {
			if a.Refused != 0 {
				refused = append(refused, a.Method+" "+a.Path)
			}
			return true
		})
	})
	if want := []string{"CreateQueue " + c.arn("jobs")}; !slices.Equal(refused, want) {
		t.Errorf("the audit log has the refusals %q, want %q", refused, want)
	}
}
