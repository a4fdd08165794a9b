"""The driver of kafka-python."""

import logging

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.admin import ConfigResource, NewPartitions, NewTopic
from kafka.errors import KafkaError, NoError

from kafka_driver import HEADERS, NODES, lines, run, say, say_record, stopping
from tap import equal

SERVERS = NODES.split(",")


def create(topic):
    KafkaAdminClient(bootstrap_servers=SERVERS).create_topics([NewTopic(topic, 4, 3)])


def produce(topic, codec):
    producer = KafkaProducer(bootstrap_servers=SERVERS, compression_type=None if codec == "none" else codec)
    send_input(producer, topic)
    producer.close()


def send_input(producer, topic):
    for records in lines():
        sent = [(value, producer.send(topic, value, key, HEADERS)) for key, value in records]
        for value, future in sent:
            try:
                future.get()
                say("acked", value)
            except KafkaError as error:
                say("failed", repr(error))


def consume(topic, group, isolation=None):
    options = {"isolation_level": isolation} if isolation else {}  # version 2.0 rejects the option
    consumer = KafkaConsumer(topic, bootstrap_servers=SERVERS, group_id=group, auto_offset_reset="earliest", **options)
    while not stopping.is_set():
        for records in consumer.poll(1000).values():
            for r in records:
                say_record(r.partition, r.offset, r.key, r.headers, r.value)
    consumer.close()


def admin(topic, group):
    client = KafkaAdminClient(bootstrap_servers=SERVERS)
    equal(len(client.describe_cluster()["brokers"]), 3)
    client.alter_configs([ConfigResource("topic", topic, {"retention.ms": "3600000"})])
    (response,) = client.describe_configs([ConfigResource("topic", topic, {"retention.ms": None})])
    equal(response.resources[0][4][0][:2], ("retention.ms", "3600000"))
    client.create_partitions({topic: NewPartitions(6)})
    equal(len(client.describe_topics([topic])[0]["partitions"]), 6)

    equal([g[:2] for g in client.list_consumer_groups()], [(group, "consumer")])
    equal(client.describe_consumer_groups([group])[0].state, "Empty")
    first = TopicPartition(topic, 0)
    consumer = KafkaConsumer(bootstrap_servers=SERVERS)
    equal(client.list_consumer_group_offsets(group)[first].offset, consumer.end_offsets([first])[first])
    equal(consumer.offsets_for_times({first: 1})[first].offset, 0)
    equal(client.delete_consumer_groups([group]), [(group, NoError)])
    client.delete_topics([topic])


def transact(topic, outcome, offset):
    producer = KafkaProducer(bootstrap_servers=SERVERS, transactional_id="payments")
    producer.init_transactions()
    producer.begin_transaction()
    send_input(producer, topic)
    offsets = {TopicPartition(topic, 0): OffsetAndMetadata(int(offset), "", -1)}
    producer.send_offsets_to_transaction(offsets, "payments")
    if outcome == "commit":
        producer.commit_transaction()
    else:
        producer.abort_transaction()
    producer.close()


logging.basicConfig(level=logging.WARNING)
run(create, produce, consume, admin, transact)
