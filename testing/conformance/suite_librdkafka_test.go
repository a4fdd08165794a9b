//go:build conformance

package conformance

import (
	"context"
	"path/filepath"
	"slices"
	"time"
)

// librdkafkaTests lists librdkafka's tests of transactions and compaction. Two others mention
// transactions: 0105 uses the library's mock broker, and 0055 measures the latency of linger.ms,
// which depends on the machine.
var librdkafkaTests = []string{"0061", "0077", "0098", "0103", "0129"}

// suiteLibrdkafka runs librdkafka's own tests of transactions and compaction.
func suiteLibrdkafka() Suite {
	return librdkafkaRunner("kafka-librdkafka", "The client's own tests of transactions and compaction",
		nil, librdkafkaTests...)
}

// suiteLibrdkafkaJava runs the test in which librdkafka reads the transactions of Java's producer.
func suiteLibrdkafkaJava() Suite {
	s := librdkafkaRunner("kafka-librdkafka-java", "Its test that reads the transactions of Java's producer",
		[]string{"JAVA_PRODUCER=1"}, "0098")
	s.Debian = append(s.Debian, "default-jdk-headless", "make")
	s.Available = checkKafkaJars
	return s
}

// librdkafkaRunner returns a suite that runs tests from Debian's source package with the variables
// in env.
func librdkafkaRunner(name, about string, env []string, numbers ...string) Suite {
	build := func(c *Cache) string { return filepath.Join(c.Dir, "librdkafka-tests") }
	return Suite{
		Name: name, About: about, Alone: true, Timeout: 10 * time.Minute,
		SkipChaos: "librdkafka's own tests treat every lost connection as a failure",
		Debian:    []string{"g++", "librdkafka-dev", "rapidjson-dev", "python3-kafka"},
		NodeArgs:  []string{"--kafka-partitions", "4"}, // as the tests expect of a broker
		Version:   DebianVersion("librdkafka-dev"),
		Install: func(ctx context.Context, c *Cache) error {
			source, err := c.Source(ctx, "librdkafka")
			if err != nil {
				return err
			}
			command := []string{"bash", "librdkafka/build.sh", source, build(c)}
			return c.Command(ctx, "", slices.Concat(command, librdkafkaTests)...)
		},
		Run: func(ctx context.Context, w *World) ([]Outcome, error) {
			script, err := filepath.Abs("librdkafka/suite.sh")
			if err != nil {
				return nil, err
			}
			return w.TAP(ctx, w.Dir, "env", slices.Concat(env, []string{"bash", script, build(w.Cache)}, numbers)...)
		},
	}
}
