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
	exec kcat -b "$KAFKA_NODES" -G "$3" -X auto.offset.reset=earliest -E -u -f 'record %p %o %k %h %s\n' "$topic"
	;;
transact)
	echo "refused $(echo value | kcat -b "$KAFKA_NODES" -P -t "$topic" -X transactional.id=payments 2>&1 | tail -n 1)"
	;;
esac
