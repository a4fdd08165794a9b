//go:build conformance

package conformance

import (
	"archive/zip"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

// kafkaJarsVariable names a directory with the jars of Kafka's Java client, Kafka Streams and their
// dependencies. Neither Debian nor conda-forge has them.
const kafkaJarsVariable = "KAFKA_JARS"

var kafkaVersionLine = regexp.MustCompile(`(?m)^version=(\S+)`)

// suiteStreams runs a Kafka Streams application in its exactly-once mode.
func suiteStreams() Suite {
	const name = "kafka-streams"
	jars := filepath.Join(os.Getenv(kafkaJarsVariable), "*")
	return Suite{
		Name: name, About: "Our Kafka Streams application with `exactly_once_v2` and a compacted changelog",
		Alone: true, Kills: true, Timeout: 15 * time.Minute,
		Debian:    []string{"default-jdk-headless"},
		NodeArgs:  []string{"--kafka-partitions", fmt.Sprint(kafkaPartitions)},
		Available: checkKafkaJars,
		Version:   func(context.Context, *Cache) (string, error) { return kafkaJarsVersion() },
		Install: func(ctx context.Context, c *Cache) error {
			classes := filepath.Join(c.Dir, name)
			return c.Command(ctx, "", "javac", "-proc:none", "-cp", jars, "-d", classes, "streams/Count.java")
		},
		Run: func(ctx context.Context, w *World) ([]Outcome, error) {
			command := []string{
				"java", "-XX:TieredStopAtLevel=1", "-Xmx256m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
				"-cp", filepath.Join(w.Cache.Dir, name) + ":" + jars, "Count",
			}
			return runKafkaScenario(ctx, w, command, streamsSteps)
		},
	}
}

func checkKafkaJars() error {
	_, err := kafkaJarsVersion()
	return err
}

// kafkaJarsVersion returns the release of Kafka Streams that KAFKA_JARS provides.
func kafkaJarsVersion() (string, error) {
	const hint = "set " + kafkaJarsVariable + " to the absolute path of the directory libs of a Kafka release"
	dir := os.Getenv(kafkaJarsVariable)
	if !filepath.IsAbs(dir) {
		return "", fmt.Errorf("the suite needs Kafka's jars; %s", hint)
	}
	jars, err := filepath.Glob(filepath.Join(dir, "kafka*.jar"))
	if err != nil {
		return "", err
	}
	for _, jar := range jars {
		if version := streamsVersion(jar); version != "" {
			return version, nil
		}
	}
	return "", fmt.Errorf("%s has no jar of Kafka Streams; %s", dir, hint)
}

// streamsVersion returns the release of Kafka Streams in a jar, or "" if it has none.
func streamsVersion(jar string) string {
	archive, err := zip.OpenReader(jar)
	if err != nil {
		return ""
	}
	defer archive.Close()
	text, err := fs.ReadFile(archive, "kafka/kafka-streams-version.properties")
	if err != nil {
		return ""
	}
	match := kafkaVersionLine.FindSubmatch(text)
	if match == nil {
		return ""
	}
	return string(match[1])
}
