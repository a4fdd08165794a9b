#!/usr/bin/env bash
# Builds some of librdkafka's tests against the installed library: build.sh SOURCE DIR NUMBER...
set -euo pipefail
source=$1 dir=$2
shift 2
stamp=$(cat "$0" <(echo "$@") | cksum)
if [[ -f $dir/stamp && $(<"$dir/stamp") == "$stamp" ]]; then
	exit
fi
rm -rf "$dir"
cp -r "$source" "$dir"
cd "$dir"
# The tests need only the file config.h from this step.
./configure --disable-ssl --disable-gssapi --disable-curl --disable-zlib --disable-zstd --disable-lz4-ext
# Debian's library has these codecs, and test 0077 uses them.
printf '#define %s 1\n' WITH_ZLIB WITH_ZSTD WITH_RAPIDJSON >>config.h

cd tests
# Test 0098 runs with Java's producer and then with librdkafka's. Only the first needs Kafka's jars,
# so a variable chooses one of them.
sed -i -e '/do_test_consumer_txn_test(true/d' \
	-e 's/do_test_consumer_txn_test(false.*/do_test_consumer_txn_test(getenv("JAVA_PRODUCER"));/' 0098-*.cpp
files=(test.c rusage.c testcpp.cpp sockem.c sockem_ctrl.c ../src/{tinycthread,tinycthread_extra,rdlist}.c)
for number; do
	files+=("$number"-*.c*)
done
gcc -c -O0 -w -I../src -I../src-cpp "${files[@]}"
# The runner lists all tests, but never calls those that were left out.
mapfile -t absent < <(nm test.o | awk '$1 == "U" && $2 ~ /^main_/ { print "--weaken-symbol=" $2 }')
objcopy "${absent[@]}" test.o
g++ -o test-runner ./*.o -lrdkafka++ -lrdkafka -lm
echo "$stamp" >../stamp
