//go:build conformance

package conformance

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

// The releases of the Python clients that come from conda-forge. They use the JSON protocol, and
// Debian's older ones use the Query protocol.
const (
	boto3Release     = "1.43.107"
	awsCLIRelease    = "2.36.47"
	celerySQSRelease = "5.6.3"
	// kombu 5.3.4 to 5.4.2 put a parameter of the Query protocol into their JSON requests.
	olderCeleryRelease = "5.4.0"
	olderKombuRelease  = "5.4.1"
)

var (
	currentPython = condaPython{"aws", []string{"awscli=" + awsCLIRelease, "celery=" + celerySQSRelease, "pycurl"}}
	olderCelery   = condaPython{
		"celery-5.4", []string{"celery=" + olderCeleryRelease, "kombu=" + olderKombuRelease, "pycurl"},
	}
)

// sqsSuites returns the suites of SQS and SNS clients. RabbitMQ cannot run them, and they retry by
// themselves when their node is killed.
func sqsSuites() []Suite {
	all := []Suite{
		sqsGoTests("sqs-go", "-test.run=TestServerSDK").
			Suite("Our tests of the aws-sdk-go-v2 that gocloud.dev pins", 0),
		{
			Name: "sqs-js", About: "Our tests of the AWS SDK for JavaScript and sqs-consumer",
			Install: npmInstall("sqsjs"), Version: npmVersion("sqsjs", "@aws-sdk/client-sqs"),
			Run: func(ctx context.Context, w *World) ([]Outcome, error) {
				return w.TAP(ctx, filepath.Join(w.Cache.Dir, "sqsjs"), "node", "suite.js")
			},
		},
		currentPython.suite("sqs-boto3", "Our tests of boto3, in the JSON protocol", boto3Release, "suite_boto3.py"),
		{
			Name: "sqs-boto3-query", About: "The same tests in the Query protocol",
			Debian: []string{"python3-boto3"}, Version: DebianVersion("python3-boto3"),
			Run: func(ctx context.Context, w *World) ([]Outcome, error) {
				return runPythonSuite(ctx, w, "/usr/bin/python3", "suite_boto3.py")
			},
		},
		currentPython.suite("sqs-cli", "Our tests of the AWS CLI", awsCLIRelease, "suite_awscli.py"),
		currentPython.suite("sqs-celery", "A Celery application on the SQS transport: retries, killed workers, FIFO",
			celerySQSRelease, "suite_celery_sqs.py"),
		olderCelery.suite("sqs-celery-5.4", "The same application with kombu "+olderKombuRelease,
			olderCeleryRelease, "suite_celery_sqs.py"),
	}
	for k := range all {
		all[k].Alone, all[k].Reconnects, all[k].Short, all[k].Timeout = true, true, true, 8*time.Minute
	}
	return append(all, suiteSQSGoCloud(), suiteTerraform())
}

// suiteSQSGoCloud does not set Reconnects, because its tests expect each message exactly once and
// within 30 seconds. If the client's node dies before it responds, the SDK repeats a send that was
// stored, or a received message stays invisible for its timeout of 30 seconds.
func suiteSQSGoCloud() Suite {
	// The driver's tests skip this one by themselves, also on AWS, because it needs a topic.
	const needsTopic = "TestServerDriver/^SQS$/TestSendReceiveTwo"
	s := sqsGoTests("sqs-gocloud", "-test.run=TestServerDriver", "-test.skip="+needsTopic).
		Suite("The tests of gocloud.dev's drivers for SQS, SNS and raw SNS", 8*time.Minute)
	s.Alone = true
	return s
}

// sqsGoTests returns the tests of testdata/gocloud_sqs_test.go that args select.
func sqsGoTests(suite string, args ...string) goTests {
	const dir = "pubsub/awssnssqs"
	return goTests{
		suite: suite, module: "gocloud.dev", version: "v0.49.0", dir: dir, args: args, levels: 3,
		patch: func(module string) error {
			harness, err := os.ReadFile("testdata/gocloud_sqs_test.go")
			if err != nil {
				return err
			}
			return os.WriteFile(filepath.Join(module, dir, "server_test.go"), harness, 0o644)
		},
	}
}

// condaPython is a conda environment with Python clients.
type condaPython struct {
	name     string
	packages []string
}

func (p condaPython) install(ctx context.Context, c *Cache) error {
	return c.conda(ctx, p.name, append([]string{"python=3.12", "boto3=" + boto3Release}, p.packages...)...)
}

func (p condaPython) program(c *Cache) string { return filepath.Join(c.Conda(p.name), "bin", "python") }

// suite returns a suite that runs a script in the environment.
func (p condaPython) suite(name, about, release, script string) Suite {
	return Suite{
		Name: name, About: about, Install: p.install,
		Version: func(context.Context, *Cache) (string, error) { return release, nil },
		Run: func(ctx context.Context, w *World) ([]Outcome, error) {
			return runPythonSuite(ctx, w, p.program(w.Cache), script)
		},
	}
}

func runPythonSuite(ctx context.Context, w *World, python, script string, args ...string) ([]Outcome, error) {
	script, err := filepath.Abs(filepath.Join("python", script))
	if err != nil {
		return nil, err
	}
	return w.TAP(ctx, w.Dir, python, append([]string{"-B", script}, args...)...)
}
