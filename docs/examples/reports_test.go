package examples

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

// reportedJob holds the fields of a job in the management API that depend on its report.
type reportedJob struct{ State, Error, Result string }

// checkReports runs the workers of the guide to reports, and looks up the jobs that they finish.
func checkReports(t *testing.T, n *harness.Node, env []string) {
	ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
	t.Cleanup(cancel)
	err := callAPI(ctx, n, http.MethodPut, "job-records/%2F", `{"keep_millis":86400000}`, nil)
	if err != nil {
		t.Fatal(err)
	}
	env = append(slices.Clip(env), "AWS_ENDPOINT_URL=http://"+n.SQS, "AWS_DEFAULT_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=guest", "AWS_SECRET_ACCESS_KEY=guest", "AWS_EC2_METADATA_DISABLED=true")
	const pythonError = "ValueError('invalid address: nobody')"
	for _, w := range []struct{ library, command, queue, state, failure string }{
		{"pika", "python3 pika_report.py", "receipts", "dead_lettered", pythonError},
		{"amqplib", "node amqplib_report.js", "refunds", "dead_lettered", "Error: invalid address: nobody"},
		{"boto3", "python3 boto3_report.py", "invoices", "failed", pythonError},
	} {
		t.Run(w.library, func(t *testing.T) {
			t.Parallel()
			dir := copyExample(t, "reports", strings.NewReplacer())
			if w.library == "amqplib" {
				installNodePackages(t, dir)
			} else {
				servers.Need(t, "/usr/lib/python3/dist-packages/"+w.library)
			}
			startWorker(t, dir, env, w.command)
			publishJob(ctx, t, n, w.queue, "ada@example.org")
			publishJob(ctx, t, n, w.queue, "nobody")
			done := reportedJob{State: "succeeded", Result: "sent to ada@example.org"}
			awaitJob(ctx, t, n, w.queue+"-ada@example.org", done)
			awaitJob(ctx, t, n, w.queue+"-nobody", reportedJob{State: w.state, Error: w.failure})
			// One program snoozes a job that then fails twice. The other cancels a running job.
			for suffix, want := range map[string]string{
				"_retries": "attempt 1\nattempt 1\nattempt 2\ngiving up\n",
				"_cancel":  "page 1\npage 2\nstopped\n",
			} {
				checkOutput(ctx, t, dir, env, strings.Replace(w.command, "_report", suffix, 1), want)
			}
			checkBatch(ctx, t, dir, env, strings.Replace(w.command, "_report", "_batch", 1))
		})
	}
	t.Run("celery", func(t *testing.T) {
		t.Parallel()
		checkCeleryReports(ctx, t, n, env, pythonError)
	})
}

// checkBatch runs a program of the guide to batches in dir, which has the libraries that it needs.
func checkBatch(ctx context.Context, t *testing.T, dir string, env []string, command string) {
	if err := os.CopyFS(filepath.Join(dir, "batches"), os.DirFS("batches")); err != nil {
		t.Fatal(err)
	}
	const want = "imported ada@example.org\nrejected nobody\nimported bob@example.org\nincomplete: 2 imported, 1 failed\n"
	checkOutput(ctx, t, filepath.Join(dir, "batches"), env, command, want)
}

// checkOutput runs a program until it exits, and checks what it has printed.
func checkOutput(ctx context.Context, t *testing.T, dir string, env []string, command, want string) {
	cmd := exec.CommandContext(ctx, "bash", "-c", "exec "+command)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stderr = dir, env, &stderr
	got, err := cmd.Output()
	if err != nil || string(got) != want {
		t.Errorf("%s printed %q, want %q: %v\n%s", command, got, want, err, &stderr)
	}
}

// celeryTasks adds a task to the example that needs one retry, and sends the tasks.
const celeryTasks = `from shop import app, catalog, newsletter, welcome

@app.task(name="flaky", bind=True, acks_late=False, autoretry_for=(OSError,), default_retry_delay=0)
def flaky(self):
    if not self.request.retries:
        raise OSError("down")
    return "up"

if __name__ == "__main__":
    for task in welcome, newsletter:
        for address in "ada@example.org", "nobody":
            task.apply_async([address], task_id=f"{task.name}-{address}")
    flaky.apply_async(task_id="flaky")
    catalog.apply_async([1000], task_id="catalog")
`

// checkCeleryReports runs tasks that are acknowledged late, and others that are acknowledged early.
func checkCeleryReports(ctx context.Context, t *testing.T, n *harness.Node, env []string, failure string) {
	servers.Need(t, "celery")
	dir := copyExample(t, "celery", strings.NewReplacer())
	write(t, filepath.Join(dir, "tasks.py"), celeryTasks)
	startWorker(t, dir, env, "celery --app tasks worker --pool prefork --concurrency 2 --without-mingle")
	startWorker(t, dir, env, "python3 tasks.py")
	for task, failed := range map[string]string{"shop.welcome": "dead_lettered", "shop.newsletter": "failed"} {
		awaitJob(ctx, t, n, task+"-ada@example.org", reportedJob{State: "succeeded", Result: "sent to ada@example.org"})
		awaitJob(ctx, t, n, task+"-nobody", reportedJob{State: failed, Error: failure})
	}
	retried := reportedJob{State: "failed", Error: "OSError('down')"}
	awaitJob(ctx, t, n, "flaky", retried, reportedJob{State: "succeeded", Result: "up"})
	cancelAfterProgress(ctx, t, n, "catalog")
	failures := countFailures(ctx, t, n)
	for _, task := range []string{"shop.welcome", "shop.newsletter", "flaky"} {
		if failures[task] != 1 {
			t.Errorf("counted %d failures of %s, want 1", failures[task], task)
		}
	}
}

// cancelAfterProgress cancels a job once it has reported progress, and waits until it has stopped.
func cancelAfterProgress(ctx context.Context, t *testing.T, n *harness.Node, id string) {
	t.Helper()
	type job struct {
		State, Progress string
		Finished        bool
	}
	await := func(isWanted func(job) bool) {
		err := harness.Poll(ctx, func() error {
			var found struct{ Jobs []job }
			err := callAPI(ctx, n, http.MethodGet, "jobs/%2F?id="+id, "", &found)
			if err == nil && !slices.ContainsFunc(found.Jobs, isWanted) {
				return fmt.Errorf("the jobs with the ID %s are %+v", id, found.Jobs)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	await(func(j job) bool { return j.Progress != "" })
	err := callAPI(ctx, n, http.MethodPost, "jobs/%2F/cancel", `{"id":"`+id+`"}`, nil)
	if err != nil {
		t.Fatal(err)
	}
	await(func(j job) bool { return j.Finished && j.State == "canceled" })
}

// startWorker runs a command until the test ends.
func startWorker(t *testing.T, dir string, env []string, command string) {
	var output bytes.Buffer
	cmd := exec.Command("bash", "-c", command)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, env, &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	err := cmd.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // The command may have exited.
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s printed:\n%s", command, &output)
		}
	})
}

// publishJob waits for the worker to create its queue. The job's ID is QUEUE-BODY.
func publishJob(ctx context.Context, t *testing.T, n *harness.Node, queue, body string) {
	t.Helper()
	err := harness.Poll(ctx, func() error { return callAPI(ctx, n, http.MethodGet, "queues/%2F/"+queue, "", nil) })
	if err != nil {
		t.Fatal(err)
	}
	err = harness.OnChannel(n, func(ch *amqp.Channel) error {
		return ch.Publish("", queue, false, false, amqp.Publishing{MessageId: queue + "-" + body, Body: []byte(body)})
	})
	if err != nil {
		t.Fatal(err)
	}
}

// awaitJob waits until the first jobs with an ID are the wanted ones. A dead letter comes later.
func awaitJob(ctx context.Context, t *testing.T, n *harness.Node, id string, want ...reportedJob) {
	t.Helper()
	var last []reportedJob
	err := harness.Poll(ctx, func() error {
		var found struct{ Jobs []reportedJob }
		err := callAPI(ctx, n, http.MethodGet, "jobs/%2F?id="+id, "", &found)
		if err != nil {
			return err
		}
		last = found.Jobs
		if len(last) < len(want) || !slices.Equal(last[:len(want)], want) {
			return errors.New("the jobs differ")
		}
		return nil
	})
	if err != nil {
		t.Fatalf("jobs with the ID %s = %+v, want %+v: %v", id, last, want, err)
	}
}

func countFailures(ctx context.Context, t *testing.T, n *harness.Node) map[string]int {
	t.Helper()
	var rows []struct {
		Type     string
		Failures int
	}
	err := callAPI(ctx, n, http.MethodGet, "job-types/%2F", "", &rows)
	if err != nil {
		t.Fatal(err)
	}
	failures := map[string]int{}
	for _, row := range rows {
		failures[row.Type] += row.Failures
	}
	return failures
}

// callAPI calls the management API, and decodes the response into result unless that is nil.
func callAPI(ctx context.Context, n *harness.Node, method, path, body string, result any) error {
	url := "http://guest:guest@" + n.HTTP + "/api/" + path
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("%s %s: %s", method, path, resp.Status)
	case result == nil:
		return nil
	}
	return json.NewDecoder(resp.Body).Decode(result)
}
