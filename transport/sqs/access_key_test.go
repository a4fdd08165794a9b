package sqs

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// withKey gives a user permissions in a virtual host, and returns a remote client that has a new
// key for them. It creates the user and the virtual host if necessary.
func (c testClient) withKey(p fsm.PermissionView) *testClient {
	c.t.Helper()
	c.check(c.node.PutVHost(c.ctx, broker.VHostSpec{Name: p.VHost}))
	c.check(c.node.PutUser(c.ctx, broker.UserSpec{Name: p.User}))
	c.check(c.node.PutPermission(c.ctx, p))
	key, err := c.node.CreateAccessKey(c.ctx, broker.AccessKeySpec{User: p.User, VHost: p.VHost})
	c.check(err)
	c.accessKey, c.secret, c.transport = key.ID, key.Secret, handlerTransport{c.server.serve, "192.0.2.1:40000"}
	return &c
}

func allPermissions(user, vhost string) fsm.PermissionView {
	return fsm.PermissionView{User: user, VHost: vhost, Configure: ".*", Write: ".*", Read: ".*"}
}

func TestPermissionsOfQueueActions(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.createQueue("jobs", nil)
	enqueue(c, "jobs", "a")
	handle := wantReceive(c, upToTen("jobs"), "a")[0].ReceiptHandle
	clients := map[string]*testClient{
		"configure": c.withKey(fsm.PermissionView{User: "ann", VHost: "/", Configure: "^jobs$"}),
		"write":     c.withKey(fsm.PermissionView{User: "bob", VHost: "/", Write: "^jobs$"}),
		"read":      c.withKey(fsm.PermissionView{User: "cat", VHost: "/", Read: "^jobs$"}),
		"other":     c.withKey(fsm.PermissionView{User: "dan", VHost: "/", Configure: "^mail$", Write: "^mail$", Read: "^mail$"}),
	}
	configure, write, read := []string{"configure"}, []string{"write"}, []string{"read"}
	anyOne, message := slices.Concat(configure, write, read), outgoingMessage{Body: "b"}
	for _, step := range []struct {
		action  string
		request any
		allowed []string
	}{
		{"GetQueueUrl", getQueueURLRequest{QueueName: "jobs"}, anyOne},
		{"GetQueueAttributes", getQueueAttributesRequest{"jobs", []string{"All"}}, anyOne},
		{"ListQueueTags", queueRequest{"jobs"}, anyOne},
		{"ListDeadLetterSourceQueues", queueRequest{"jobs"}, anyOne},
		{"CreateQueue", createQueueRequest{QueueName: "jobs"}, configure},
		{"SetQueueAttributes", setQueueAttributesRequest{"jobs", map[string]string{"VisibilityTimeout": "5"}}, configure},
		{"TagQueue", tagQueueRequest{"jobs", map[string]string{"team": "a"}}, configure},
		{"UntagQueue", untagQueueRequest{"jobs", []string{"team"}}, configure},
		{"SendMessage", sendMessageRequest{"jobs", message}, write},
		{"SendMessageBatch", sendBatchRequest{"jobs", []sendBatchEntry{{"1", message}}}, write},
		{"ReceiveMessage", upToTen("jobs"), read},
		{"ChangeMessageVisibility", changeVisibilityRequest{"jobs", handle, new(60)}, read},
		{"ChangeMessageVisibilityBatch", changeVisibilityBatchRequest{"jobs", []changeVisibilityEntry{{"1", handle, new(60)}}}, read},
		{"DeleteMessage", deleteMessageRequest{"jobs", handle}, read},
		{"DeleteMessageBatch", deleteMessageBatchRequest{"jobs", []deleteEntry{{"1", handle}}}, read},
		{"PurgeQueue", queueRequest{"jobs"}, read},
		{"DeleteQueue", queueRequest{"jobs"}, configure},
	} {
		// The permission that deletes the queue comes last.
		for _, name := range []string{"other", "read", "write", "configure"} {
			e, want := clients[name].do(step.action, step.request, nil), slices.Contains(step.allowed, name)
			if want && e != nil || !want && (e == nil || e.code != codeAccessDenied) {
				t.Errorf("%s with the permission %q returned %v, want allowed = %v", step.action, name, e, want)
			}
		}
	}
}

func TestKeyReachesOnlyItsVirtualHost(t *testing.T) {
	c := startServer(t, protocolJSON)
	shop, blog := c.withKey(allPermissions("ann", "shop")), c.withKey(allPermissions("ann", "blog"))
	queueURL := shop.createQueue("jobs", nil)
	enqueue(shop, queueURL, "a", "b")
	handle := wantReceive(shop, receiveRequest{QueueURL: queueURL}, "a")[0].ReceiptHandle

	var listed listQueuesResult
	if blog.must("ListQueues", struct{}{}, &listed); len(listed.QueueURLs) > 0 {
		t.Errorf("the other virtual host lists %q", listed.QueueURLs)
	}
	blog.mustFail("ReceiveMessage", upToTen(queueURL), codeQueueDoesNotExist, "")
	blog.createQueue("jobs", nil)
	wantReceive(blog, upToTen(queueURL))
	blog.mustFail("DeleteMessage", deleteMessageRequest{queueURL, handle}, codeReceiptHandleIsInvalid, "")
	blog.must("DeleteQueue", queueRequest{queueURL}, nil)
	if got := shop.attributes(queueURL); got["ApproximateNumberOfMessages"] != "1" || got["ApproximateNumberOfMessagesNotVisible"] != "1" {
		t.Errorf("the first queue has the attributes %v, want 1 visible message and 1 in flight", got)
	}
}

func TestEndOfAccessStopsRequestsAndWaitingPolls(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		for _, end := range []struct {
			name  string
			apply func(keyID string) error
			code  errorCode // of later requests
		}{
			{"key", func(id string) error { return c.node.RevokeAccessKey(c.ctx, id) }, codeInvalidClientTokenID},
			{"user", func(string) error { return c.node.DeleteUser(c.ctx, "ann") }, codeInvalidClientTokenID},
			{"permission", func(string) error { return c.node.DeletePermission(c.ctx, "/", "ann") }, codeAccessDenied},
		} {
			ann := c.withKey(allPermissions("ann", "/"))
			queueURL := ann.createQueue(end.name, nil)
			poll := make(chan *apiError, 1)
			go func() {
				poll <- ann.do("ReceiveMessage", receiveRequest{QueueURL: queueURL, WaitTimeSeconds: new(20)}, nil)
			}()
			synctest.Wait()
			c.check(end.apply(ann.accessKey))
			enqueue(c, queueURL, "a")
			if e := <-poll; e == nil || e.code != codeAccessDenied {
				t.Errorf("after the end of the %s, the waiting poll returned %v, want %s", end.name, e, codeAccessDenied)
			}
			ann.mustFail("SendMessage", sendMessageRequest{queueURL, outgoingMessage{Body: "b"}}, end.code, "")
			wantReceive(c, upToTen(queueURL), "a")
		}
	})
}
