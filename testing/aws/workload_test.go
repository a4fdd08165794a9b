package aws

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/triagemq/triagemq/testing/harness"
)

const (
	// workersPerAction is the number of senders, of publishers and of consumers.
	workersPerAction = 4
	// sendInterval paces each sender and publisher.
	sendInterval = 50 * time.Millisecond
)

// workload sends, publishes, receives and deletes with the SDK's default retry settings.
type workload struct {
	queueURL, topicARN *string
	config             aws.Config

	finishing atomic.Bool // stops the producers after their current calls
	producers sync.WaitGroup

	mu        sync.Mutex // guards the fields below
	calls     map[string]int
	failures  map[string][]error
	confirmed []string
	deleted   map[string]bool
}

// startWorkload creates a queue with a topic, and starts the workers. They end with the test.
func startWorkload(t *testing.T, addr, name string) *workload {
	w := &workload{calls: map[string]int{}, failures: map[string][]error{}, deleted: map[string]bool{}}
	guest := func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: "guest", SecretAccessKey: "guest"}, nil
	}
	w.config = aws.Config{
		Region: "us-east-1", BaseEndpoint: aws.String("http://" + addr),
		Credentials: aws.CredentialsProviderFunc(guest),
	}
	w.createQueueAndTopic(t, name)
	var consumers sync.WaitGroup
	t.Cleanup(consumers.Wait)
	t.Cleanup(w.producers.Wait)
	for range workersPerAction {
		consumers.Go(func() { w.consume(t.Context()) })
	}
	w.addProducers(t.Context())
	return w
}

// addProducers starts senders and publishers. Each has its own client, and with it its own
// connection.
func (w *workload) addProducers(ctx context.Context) {
	for range workersPerAction {
		sender, publisher := sqs.NewFromConfig(w.config), sns.NewFromConfig(w.config)
		send := func(body string) error {
			_, err := sender.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: w.queueURL, MessageBody: &body})
			return err
		}
		publish := func(body string) error {
			_, err := publisher.Publish(ctx, &sns.PublishInput{TopicArn: w.topicARN, Message: &body})
			return err
		}
		w.producers.Go(func() { w.produce(ctx, "SendMessage", send) })
		w.producers.Go(func() { w.produce(ctx, "Publish", publish) })
	}
}

func (w *workload) createQueueAndTopic(t *testing.T, name string) {
	queues, topics := sqs.NewFromConfig(w.config), sns.NewFromConfig(w.config)
	// A message whose receive has lost its response returns after the visibility timeout.
	queue, err := queues.CreateQueue(t.Context(), &sqs.CreateQueueInput{
		QueueName: &name, Attributes: map[string]string{"VisibilityTimeout": "2"},
	})
	check(t, err)
	topic, err := topics.CreateTopic(t.Context(), &sns.CreateTopicInput{Name: &name})
	check(t, err)
	_, err = topics.Subscribe(t.Context(), &sns.SubscribeInput{
		TopicArn: topic.TopicArn, Protocol: aws.String("sqs"),
		Endpoint:   aws.String("arn:aws:sqs:us-east-1:000000000000:" + name),
		Attributes: map[string]string{"RawMessageDelivery": "true"},
	})
	check(t, err)
	w.queueURL, w.topicARN = queue.QueueUrl, topic.TopicArn
}

func (w *workload) produce(ctx context.Context, action string, send func(body string) error) {
	ticker := time.NewTicker(sendInterval)
	defer ticker.Stop()
	for ctx.Err() == nil && !w.finishing.Load() {
		body := rand.Text()
		err := send(body)
		w.record(action, err, func() { w.confirmed = append(w.confirmed, body) })
		<-ticker.C
	}
}

func (w *workload) consume(ctx context.Context) {
	client := sqs.NewFromConfig(w.config)
	poll := &sqs.ReceiveMessageInput{QueueUrl: w.queueURL, MaxNumberOfMessages: 10, WaitTimeSeconds: 20}
	for ctx.Err() == nil {
		received, err := client.ReceiveMessage(ctx, poll)
		w.record("ReceiveMessage", err, func() {})
		if err != nil {
			continue
		}
		for _, m := range received.Messages {
			request := &sqs.DeleteMessageInput{QueueUrl: w.queueURL, ReceiptHandle: m.ReceiptHandle}
			_, err := client.DeleteMessage(ctx, request)
			w.record("DeleteMessage", err, func() { w.deleted[*m.Body] = true })
		}
	}
}

// record counts a call. If it has succeeded, record calls onSuccess with mu held.
func (w *workload) record(action string, err error, onSuccess func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls[action]++
	if err != nil {
		w.failures[action] = append(w.failures[action], err)
		return
	}
	onSuccess()
}

// awaitProgress waits until the cluster has confirmed some more messages.
func (w *workload) awaitProgress(ctx context.Context) error {
	count := func() int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return len(w.confirmed)
	}
	want := count() + 10*workersPerAction
	return harness.Poll(ctx, func() error {
		if got := count(); got < want {
			return fmt.Errorf("%d of %d messages are confirmed", got, want)
		}
		return nil
	})
}

// finish stops the producers, and checks that every confirmed message was processed and that no
// call has failed.
func (w *workload) finish(ctx context.Context, t *testing.T) {
	w.finishing.Store(true)
	w.producers.Wait()
	err := harness.Poll(ctx, w.checkAllDeleted)
	if err != nil {
		t.Error(err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	t.Logf("calls: %v", w.calls)
	for action, failures := range w.failures {
		t.Errorf("%d of %d calls of %s failed, the first with: %v",
			len(failures), w.calls[action], action, failures[0])
	}
}

func (w *workload) checkAllDeleted() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.failures["DeleteMessage"]) > 0 {
		return nil // The test fails anyway, and the message may be gone.
	}
	for _, body := range w.confirmed {
		if !w.deleted[body] {
			return fmt.Errorf("the confirmed message %s has not been received and deleted", body)
		}
	}
	return nil
}
