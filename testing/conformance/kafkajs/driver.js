'use strict';
// The driver of KafkaJS. See kafkaClient for its commands.

const assert = require('node:assert/strict');
const net = require('node:net');
const readline = require('node:readline');
const {once} = require('node:events');
const {Kafka, CompressionTypes, ConfigResourceTypes, KafkaJSConnectionError} = require('kafkajs');

const brokers = process.env.KAFKA_NODES.split(',');
const kafka = new Kafka({brokers});
// KafkaJS asks a random node for the coordinator. If one of three nodes has stopped, one lookup in
// 729 picks it in all six default attempts. Sixteen shorter retries take the same 9.3 seconds.
const kafkaForTransactions = new Kafka({brokers, retry: {retries: 16, maxRetryTime: 600}});

async function create(topic) {
  const client = kafka.admin();
  await client.connect();
  const request = {topics: [{topic, numPartitions: 4, replicationFactor: 3}]};
  assert.equal(await client.createTopics(request), true);
  assert.equal(await client.createTopics(request), false);
}

async function produce(topic, codec) {
  const producer = kafka.producer();
  await producer.connect();
  const compression = codec === 'gzip' ? CompressionTypes.GZIP : CompressionTypes.None;
  await sendInput(producer, topic, compression);
  await producer.disconnect();
}

async function sendInput(producer, topic, compression) {
  for await (const line of readline.createInterface({input: process.stdin})) {
    const pairs = line.split(' ').map((word) => word.split(':'));
    const messages = pairs.map(([key, value]) => ({key, value, headers: {origin: 'conformance'}}));
    try {
      await producer.send({topic, compression, messages});
      messages.forEach((m) => console.log('acked ' + m.value));
    } catch (error) {
      console.error(error);
    }
    console.log('done');
  }
}

// The default of KafkaJS is read_committed.
async function consume(topic, groupId) {
  const stopping = once(process, 'SIGTERM');
  const consumer = kafka.consumer({groupId});
  await consumer.connect();
  await consumer.subscribe({topic, fromBeginning: true});
  await consumer.run({
    eachMessage: async ({partition, message: m}) => {
      console.log(`record ${partition} ${m.offset} ${m.key} origin=${m.headers.origin} ${m.value}`);
    },
  });
  await stopping;
  await consumer.disconnect();
}

async function admin(topic, groupId) {
  const client = kafka.admin();
  await client.connect();
  assert.equal((await client.describeCluster()).brokers.length, 3);
  const resource = {type: ConfigResourceTypes.TOPIC, name: topic};
  await client.alterConfigs({resources: [{...resource, configEntries: [{name: 'retention.ms', value: '3600000'}]}]});
  const configs = await client.describeConfigs({resources: [{...resource, configNames: ['retention.ms']}]});
  assert.equal(configs.resources[0].configEntries[0].configValue, '3600000');
  await client.deleteTopicRecords({topic, partitions: [{partition: 0, offset: '1'}]});
  const first = (partitions) => partitions.find((p) => p.partition === 0);
  assert.equal(first(await client.fetchTopicOffsets(topic)).low, '1');

  assert.deepEqual((await client.listGroups()).groups.map((g) => g.groupId), [groupId]);
  assert.equal((await client.describeGroups([groupId])).groups[0].state, 'Empty');
  await client.setOffsets({groupId, topic, partitions: [{partition: 0, offset: '2'}]});
  const [offsets] = await client.fetchOffsets({groupId, topics: [topic]});
  assert.equal(first(offsets.partitions).offset, '2');
  await client.createPartitions({topicPartitions: [{topic, count: 6}]});
  await client.deleteGroups([groupId]);
  await client.deleteTopics({topics: [topic]});
}

async function transact(topic, outcome, offset) {
  const producer = await connectProducer('payments');
  const transaction = await producer.transaction();
  await sendInput(transaction, topic, CompressionTypes.None);
  await transaction.sendOffsets({consumerGroupId: 'payments', topics: [{topic, partitions: [{partition: 0, offset}]}]});
  await (outcome === 'commit' ? transaction.commit() : transaction.abort());
  await producer.disconnect();
}

async function connectProducer(transactionalId) {
  const producer = kafkaForTransactions.producer({transactionalId, idempotent: true, maxInFlightRequests: 1});
  await producer.connect();
  return producer;
}

// hasStopped reports whether an error is the loss of a node that no longer accepts connections.
async function hasStopped(error) {
  if (!(error instanceof KafkaJSConnectionError)) {
    return false;
  }
  const {hostname, port} = new URL('kafka://' + error.broker);
  const socket = net.connect(Number(port), hostname);
  const isRefused = await once(socket, 'connect').then(() => false, () => true);
  socket.destroy();
  return isRefused;
}

async function committedOffset(groupId, topic) {
  const client = kafkaForTransactions.admin();
  await client.connect();
  const [{partitions}] = await client.fetchOffsets({groupId, topics: [topic]});
  await client.disconnect();
  return partitions.find((p) => p.partition === 0).offset;
}

async function invoice(topic, id) {
  let producer = await connectProducer(id);
  let transaction = null;
  let sent = [];

  async function commit(offset) {
    const offsets = {consumerGroupId: id, topics: [{topic, partitions: [{partition: 0, offset}]}]};
    try {
      await transaction.sendOffsets(offsets);
    } catch (error) {
      // KafkaJS does not repeat this request if its connection closes.
      console.error('repeating a transaction: ' + error.message);
      await transaction.abort();
      transaction = await producer.transaction();
      await transaction.send({topic, messages: sent});
      await transaction.sendOffsets(offsets);
    }
    await transaction.commit();
  }

  // KafkaJS does not repeat a commit or an abort that a stopping node no longer reads. A new
  // producer ends the old transaction, and the committed offset then tells its outcome.
  async function recover(offset) {
    await producer.disconnect();
    producer = await connectProducer(id);
    transaction = await producer.transaction();
    if ((await committedOffset(id, topic)) === offset) {
      await transaction.abort();
      return;
    }
    await transaction.send({topic, messages: sent});
    await commit(offset);
  }

  for await (const line of readline.createInterface({input: process.stdin})) {
    transaction ??= await producer.transaction();
    const pairs = line.split(' ').map((word) => word.split(':'));
    const [first, offset] = pairs[0];
    if (first === 'commit') {
      try {
        await commit(offset);
      } catch (error) {
        if (!(await hasStopped(error))) {
          throw error;
        }
        console.error('replacing the producer: ' + error.message);
        await recover(offset);
      }
      transaction = null;
      sent = [];
    } else {
      const messages = pairs.map(([key, value]) => ({key, value}));
      await transaction.send({topic, messages});
      sent.push(...messages);
    }
    console.log('done');
  }
  await producer.disconnect();
}

const [command, ...args] = process.argv.slice(2);
({create, produce, consume, admin, transact, invoice})[command](...args).then(() => process.exit(0));
