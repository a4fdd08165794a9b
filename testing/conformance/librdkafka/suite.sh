#!/usr/bin/env bash
# Runs librdkafka's tests side by side in the current directory: suite.sh BUILD NUMBER... Prints TAP.
# ONLY may hold a regular expression of numbers.
set -euo pipefail
here=$(dirname "$(realpath "$0")") tests=$1/tests
shift
export KAFKA_PATH=$PWD/kafka BROKERS=$KAFKA_NODES TEST_KAFKA_VERSION=3.4.0
echo "bootstrap.servers=$KAFKA_NODES" >test.conf
mkdir -p kafka/bin
ln -s "$here/kafka_topics.py" kafka/bin/kafka-topics.sh

if [[ -n ${JAVA_PRODUCER:-} ]]; then
	# Test 0098 runs "make java", and then java/run-class.sh.
	javac -nowarn -proc:none -d java -cp "$KAFKA_JARS/*" "$tests/java/TransactionProducerCli.java" >&2
	echo 'java:' >Makefile
	cat >java/run-class.sh <<-'END'
		#!/bin/sh
		exec java -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "java:$KAFKA_JARS/*" "$@"
	END
	chmod +x java/run-class.sh
fi

numbers=()
for number; do
	if [[ $number =~ ${ONLY:-} ]]; then
		numbers+=("$number")
		# The option -L leaves out the tests that use no broker.
		TESTS=$number "$tests/test-runner" -L >"$number.summary" 2>"$number.log" &
	fi
done
wait

for number in "${numbers[@]}"; do
	name=$(basename "$tests/$number"-*.o .o)
	# The runner also succeeds if the test skips itself, so look for its line in the summary.
	if grep -aqE "^\|.* ${number}_\w+ +\| +PASSED " "$number.summary" && grep -aq 'ALL TESTS PASSED' "$number.log"; then
		echo "ok - $name"
	else
		echo "not ok - $name"
		grep -av 'test(s) running' "$number.log" | tail -n 60
	fi
done
echo "1..${#numbers[@]}"
