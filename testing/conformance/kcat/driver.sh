#!/bin/bash
# The driver of kcat. See kafkaClient for its commands.
set -u
topic=$2

case $1 in
produce)
	while read -ra records; do
		if printf '%s\n' "${records[@]}" | kcat -b "$KAFKA_NODES" -P -t "$topic" -z "$3" -K : -H origin=conformance; then
			printf 'acked %s\n' "${records[@]#*:}"
		fi
		echo 'done'
	done
	;;
consume)
	# Without -E, kcat exits once it has lost the connections to all brokers that it uses.
	# Its default is read_committed.
	exec kcat -b "$KAFKA_NODES" -G "$3" -X auto.offset.reset=earliest -E -u -f 'record %p %o %k %h %s\n' "$topic"
	;;
transact)
	command=(kcat -b "$KAFKA_NODES" -P -t "$topic" -K : -H origin=conformance -E -X transactional.id=payments)
	exec 3> >(exec "${command[@]}")
	producer=$!
	while read -ra records; do
		printf '%s\n' "${records[@]}" >&3
		echo 'done'
	done
	if [[ $3 == abort ]]; then
		# kcat has no reliable way to abort, but a new producer aborts what the old one left open.
		kill -KILL "$producer"
		exec "${command[@]}" </dev/null
	fi
	# kcat commits at the end of its input.
	exec 3>&-
	wait "$producer"
	;;
esac
