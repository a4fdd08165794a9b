#!/usr/bin/python3
"""Stands in for "kafka-topics.sh --create", which librdkafka's test of compaction calls."""

import argparse

from kafka.admin import KafkaAdminClient, NewTopic

parser = argparse.ArgumentParser()
parser.add_argument("--bootstrap-server", required=True)
parser.add_argument("--create", action="store_true", required=True)
parser.add_argument("--topic", required=True)
parser.add_argument("--partitions", type=int, required=True)
parser.add_argument("--replication-factor", type=int, required=True)
parser.add_argument("--config", action="append", default=[])
args = parser.parse_args()

settings = dict(setting.split("=", 1) for setting in args.config)
topic = NewTopic(args.topic, args.partitions, args.replication_factor, topic_configs=settings)
KafkaAdminClient(bootstrap_servers=args.bootstrap_server).create_topics([topic])
