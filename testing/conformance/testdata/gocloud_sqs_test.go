// The suites sqs-go and sqs-gocloud copy this file into gocloud.dev's package awssnssqs, whose
// driver constructors are not exported. The package's own harness replays recorded traffic, and
// this one uses a server.

package awssnssqs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"gocloud.dev/pubsub/driver"
	"gocloud.dev/pubsub/drivertest"
)

var (
	serverConfig = aws.Config{
		Region: "us-east-1", BaseEndpoint: aws.String(os.Getenv("SQS_URL")), RetryMaxAttempts: 10,
		Credentials: credentials.NewStaticCredentialsProvider("guest", "guest", ""),
	}
	serverSQS = sqs.NewFromConfig(serverConfig)
	serverSNS = sns.NewFromConfig(serverConfig)
)

const serverARNSuffix = ":us-east-1:000000000000:"

func TestServerDriver(t *testing.T) {
	for name, h := range map[string]serverHarness{"SQS": {}, "SNS": {viaTopic: true}, "SNSRaw": {viaTopic: true, raw: true}} {
		t.Run(name, func(t *testing.T) {
			drivertest.RunConformanceTests(t, func(context.Context, *testing.T) (drivertest.Harness, error) { return h, nil }, nil)
		})
	}
}

// TestServerSDK uses aws-sdk-go-v2 directly. The SDK verifies the MD5 sum of every body.
func TestServerSDK(t *testing.T) {
	ctx := t.Context()
	t.Run("an error has its type", func(t *testing.T) {
		_, err := serverSQS.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: aws.String("missing")})
		if want := new(types.QueueDoesNotExist); !errors.As(err, &want) {
			t.Errorf("GetQueueUrl() = %v, want QueueDoesNotExist", err)
		}
	})
	t.Run("a FIFO stream arrives in order", func(t *testing.T) {
		url, err := newServerQueue(ctx, rand.Text()+".fifo", map[string]string{"FifoQueue": "true", "VisibilityTimeout": "4"})
		if err != nil {
			t.Fatal(err)
		}
		var sent, got []string
		for end := time.Now().Add(8 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			body := fmt.Sprint(len(sent))
			if _, err := serverSQS.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: &url, MessageBody: &body, MessageGroupId: aws.String("g"), MessageDeduplicationId: &body}); err != nil {
				t.Fatal(err)
			}
			sent = append(sent, body)
		}
		for len(got) < len(sent) {
			out, err := serverSQS.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &url, MaxNumberOfMessages: 10, WaitTimeSeconds: 20})
			if err != nil || len(out.Messages) == 0 {
				t.Fatalf("ReceiveMessage() after %d of %d messages returned none, with error %v", len(got), len(sent), err)
			}
			for _, m := range out.Messages {
				if !slices.Contains(got, *m.Body) {
					got = append(got, *m.Body)
				}
				if _, err := serverSQS.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: &url, ReceiptHandle: m.ReceiptHandle}); err != nil {
					t.Log(err) // The lease has expired, so the message comes again.
				}
			}
		}
		if !slices.Equal(got, sent) {
			t.Errorf("received %v, want %v", got, sent)
		}
	})
}

func newServerQueue(ctx context.Context, name string, attributes map[string]string) (url string, err error) {
	out, err := serverSQS.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &name, Attributes: attributes})
	if err != nil {
		return "", err
	}
	return *out.QueueUrl, nil
}

// serverHarness implements drivertest.Harness. It deletes nothing, because the cluster is temporary.
type serverHarness struct{ viaTopic, raw bool }

func (h serverHarness) CreateTopic(ctx context.Context, _ string) (driver.Topic, func(), error) {
	if !h.viaTopic {
		url, err := newServerQueue(ctx, rand.Text(), nil)
		return openSQSTopic(ctx, serverSQS, url, &TopicOptions{}), func() {}, err
	}
	out, err := serverSNS.CreateTopic(ctx, &sns.CreateTopicInput{Name: aws.String(rand.Text())})
	if err != nil {
		return nil, nil, err
	}
	return openSNSTopic(ctx, serverSNS, *out.TopicArn, &TopicOptions{}), func() {}, nil
}

func (h serverHarness) CreateSubscription(ctx context.Context, topic driver.Topic, _ string) (driver.Subscription, func(), error) {
	if !h.viaTopic {
		return openSubscription(ctx, serverSQS, topic.(*sqsTopic).qURL, &SubscriptionOptions{}), func() {}, nil
	}
	name := rand.Text()
	url, err := newServerQueue(ctx, name, nil)
	if err != nil {
		return nil, nil, err
	}
	_, err = serverSNS.Subscribe(ctx, &sns.SubscribeInput{
		TopicArn: &topic.(*snsTopic).arn, Protocol: aws.String("sqs"), Endpoint: aws.String("arn:aws:sqs" + serverARNSuffix + name),
		Attributes: map[string]string{"RawMessageDelivery": fmt.Sprint(h.raw)},
	})
	return openSubscription(ctx, serverSQS, url, &SubscriptionOptions{}), func() {}, err
}

func (h serverHarness) MakeNonexistentTopic(ctx context.Context) (driver.Topic, error) {
	if h.viaTopic {
		return openSNSTopic(ctx, serverSNS, "arn:aws:sns"+serverARNSuffix+"missing", &TopicOptions{}), nil
	}
	return openSQSTopic(ctx, serverSQS, os.Getenv("SQS_URL")+"/000000000000/missing", &TopicOptions{}), nil
}

func (h serverHarness) MakeNonexistentSubscription(ctx context.Context) (driver.Subscription, func(), error) {
	return openSubscription(ctx, serverSQS, os.Getenv("SQS_URL")+"/000000000000/missing", &SubscriptionOptions{}), func() {}, nil
}

func (h serverHarness) MaxBatchSizes() (send, ack int) {
	if h.viaTopic {
		return sendBatcherOptsSNS.MaxBatchSize, ackBatcherOpts.MaxBatchSize
	}
	return sendBatcherOptsSQS.MaxBatchSize, ackBatcherOpts.MaxBatchSize
}

func (h serverHarness) SupportsMultipleSubscriptions() bool { return h.viaTopic }

func (h serverHarness) Close() {}
