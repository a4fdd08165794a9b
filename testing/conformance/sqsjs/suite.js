'use strict';
// Tests the AWS SDK for JavaScript and sqs-consumer, and prints TAP. The SDK verifies the MD5 sum of
// every body. A node may be killed at any time, so a message can arrive twice.

const assert = require('node:assert/strict');
const {setTimeout: sleep} = require('node:timers/promises');
const {SQS, QueueDoesNotExist} = require('@aws-sdk/client-sqs');
const {SNS} = require('@aws-sdk/client-sns');
const {Consumer} = require('sqs-consumer');

const config = {endpoint: process.env.SQS_URL, region: 'us-east-1', credentials: {accessKeyId: 'guest', secretAccessKey: 'guest'}, maxAttempts: 10};
const sqs = new SQS(config);
const sns = new SNS(config);

async function newQueue(QueueName) { return (await sqs.createQueue({QueueName, Attributes: {VisibilityTimeout: '4'}})).QueueUrl; }

async function attributes(QueueUrl) { return (await sqs.getQueueAttributes({QueueUrl, AttributeNames: ['All']})).Attributes; }

// until calls condition until it returns true, for at most 20 seconds.
async function until(what, condition) {
  for (const end = Date.now() + 20000; !(await condition()); await sleep(50)) {
    assert.ok(Date.now() < end, 'not in time: ' + what);
  }
}

// consume runs a consumer until it has processed count different bodies, and returns them sorted.
function consume(queueUrl, count, handle = async () => {}, options = {}) {
  return new Promise((resolve) => {
    const bodies = new Set();
    const handleMessage = async (m) => { await handle(m); return m; };
    const consumer = Consumer.create({queueUrl, sqs, batchSize: 10, waitTimeSeconds: 2, handleMessage, ...options});
    consumer.on('error', (e) => console.log('# ' + e.message));
    consumer.on('message_processed', (m) => {
      if (bodies.add(m.Body).size < count) return;
      consumer.stop({abort: true});
      resolve([...bodies].sort());
    });
    consumer.start();
  });
}

const tests = {
  'sqs-consumer processes every message of a steady stream': async () => {
    const QueueUrl = await newQueue('stream');
    const bodies = Array.from({length: 160}, (_, k) => 'é😀 ' + k);
    const consumed = consume(QueueUrl, bodies.length);
    for (const MessageBody of bodies) {
      await sqs.sendMessage({QueueUrl, MessageBody});
      await sleep(50);
    }
    assert.deepEqual(await consumed, bodies.sort());
  },
  'a message whose handler fails comes again': async () => {
    const QueueUrl = await newQueue('failures');
    await sqs.sendMessage({QueueUrl, MessageBody: 'm'});
    const failOnce = async (m) => { if (m.Attributes.ApproximateReceiveCount === '1') throw new Error('first attempt'); };
    assert.deepEqual(await consume(QueueUrl, 1, failOnce, {terminateVisibilityTimeout: true, messageSystemAttributeNames: ['All']}), ['m']);
  },
  'a heartbeat keeps a slow message invisible': async () => {
    const QueueUrl = await newQueue('heartbeat');
    await sqs.sendMessage({QueueUrl, MessageBody: 'm'});
    let visible;
    const slow = async () => {
      await sleep(5000);
      visible = (await sqs.getQueueAttributes({QueueUrl, AttributeNames: ['All']})).Attributes.ApproximateNumberOfMessages;
    };
    await consume(QueueUrl, 1, slow, {visibilityTimeout: 4, heartbeatInterval: 1});
    assert.equal(visible, '0');
  },
  'a topic delivers a batch': async () => {
    const QueueUrl = await newQueue('subscriber');
    const {TopicArn} = await sns.createTopic({Name: 'events'});
    const {QueueArn} = (await sqs.getQueueAttributes({QueueUrl, AttributeNames: ['QueueArn']})).Attributes;
    await sns.subscribe({TopicArn, Protocol: 'sqs', Endpoint: QueueArn, Attributes: {RawMessageDelivery: 'true'}});
    await sns.publishBatch({TopicArn, PublishBatchRequestEntries: [{Id: '1', Message: 'a'}, {Id: '2', Message: 'b'}]});
    assert.deepEqual(await consume(QueueUrl, 2), ['a', 'b']);
  },
  // sqs-consumer uses each MessageId as the ID of a batch entry, so two equal ones fail the batch.
  'sqs-consumer empties a dead-letter queue that several subscriptions share': async () => {
    const dead = await newQueue('shared-dead');
    const RedrivePolicy = JSON.stringify({deadLetterTargetArn: (await attributes(dead)).QueueArn, maxReceiveCount: 1});
    const {TopicArn} = await sns.createTopic({Name: 'shared'});
    const subscribers = [];
    for (const [k, RawMessageDelivery] of ['true', 'true', 'false', 'false'].entries()) {
      const {QueueUrl} = await sqs.createQueue({QueueName: 'shared-' + k, Attributes: {RedrivePolicy}});
      const Endpoint = (await attributes(QueueUrl)).QueueArn;
      await sns.subscribe({TopicArn, Protocol: 'sqs', Endpoint, Attributes: {RawMessageDelivery}});
      subscribers.push(QueueUrl);
    }
    await sns.publish({TopicArn, Message: 'fails everywhere'});
    for (const QueueUrl of subscribers) {
      await until('a redrive', async () => !(await sqs.receiveMessage({QueueUrl, VisibilityTimeout: 0})).Messages);
    }
    await sqs.sendMessage({QueueUrl: dead, MessageBody: 'unrelated'});

    const handled = new Set();
    const handleMessageBatch = async (messages) => {
      messages.forEach((m) => handled.add(m.MessageId));
      return messages;
    };
    const consumer = Consumer.create({queueUrl: dead, sqs, batchSize: 10, waitTimeSeconds: 2, handleMessageBatch});
    let lastError = 'none';
    consumer.on('error', (e) => { lastError = e.message; });
    consumer.start();
    try {
      await until('an empty queue', async () => {
        const counts = await attributes(dead);
        return counts.ApproximateNumberOfMessages === '0' && counts.ApproximateNumberOfMessagesNotVisible === '0';
      });
    } catch (e) {
      assert.fail(`${e.message}; the consumer's last error: ${lastError}`);
    } finally {
      consumer.stop({abort: true});
    }
    assert.ok(handled.size >= subscribers.length + 1, `the consumer saw only ${handled.size} different IDs`);
  },
  'an error has its class': () => assert.rejects(sqs.getQueueUrl({QueueName: 'missing'}), QueueDoesNotExist),
};

(async () => {
  for (const [name, body] of Object.entries(tests)) {
    try {
      await Promise.race([body(), sleep(40000).then(() => assert.fail('timed out'))]);
      console.log('ok ' + name);
    } catch (e) {
      console.log('not ok ' + name + '\n' + e.stack);
    }
  }
  console.log('1..' + Object.keys(tests).length);
  process.exit(0);
})();
