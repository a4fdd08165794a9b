package examples

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

// celeryHangingTask adds a task to the example that runs until a file exists.
const celeryHangingTask = `import os, time
from shop import app, catalog

@app.task(name="hang")
def hang():
    while not os.path.exists("release"):
        time.sleep(0.05)
`

// TestCeleryWorkerKeepsWorking restarts the node of an idle worker, whose process then has a stale
// connection for its reports. It also lets a task exceed the consumer timeout.
func TestCeleryWorkerKeepsWorking(t *testing.T) {
	t.Parallel()
	interpreter := celeryPython(t)
	ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
	defer cancel()
	c := harness.Start(t, 1)
	n := c.Nodes[0]
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(callAPI(ctx, n, http.MethodPut, "job-records/%2F", `{"keep_millis":86400000}`, nil))
	dir := copyExample(t, "celery", strings.NewReplacer())
	write(t, filepath.Join(dir, "tasks.py"), celeryHangingTask)
	env := append(os.Environ(), "AMQP_URL="+n.URL())
	python := func(program, want string) {
		checkOutput(ctx, t, dir, env, fmt.Sprintf(`%s -c 'from tasks import *; %s'`, interpreter, program), want)
	}
	runCatalog := func(id string) {
		python(`catalog.apply_async([1], task_id="`+id+`")`, "")
		awaitJob(ctx, t, n, id, reportedJob{State: "succeeded", Result: "None"})
	}
	startWorker(t, dir, env, interpreter+" -m celery --app tasks worker --pool prefork --concurrency 1 --without-mingle")
	runCatalog("first")

	n.Kill()
	check(n.Start())
	check(c.AwaitReady(ctx))
	runCatalog("after-restart")

	const impatient = `{"pattern":"^shop$","definition":{"consumer-timeout":1000,"delivery-limit":0}}`
	check(callAPI(ctx, n, http.MethodPut, "policies/%2F/impatient", impatient, nil))
	python(`hang.delay()`, "")
	check(harness.Poll(ctx, func() error { return callAPI(ctx, n, http.MethodGet, "queues/%2F/triagemq.dead", "", nil) }))
	check(callAPI(ctx, n, http.MethodDelete, "policies/%2F/impatient", "", nil))
	write(t, filepath.Join(dir, "release"), "")
	runCatalog("after-timeout")

	python(`app.conf.task_always_eager = True; print(catalog.delay(1).state)`, "SUCCESS\n")
}

// TestCeleryPublishesAfterAChannelError sends a task that is too large, so that the broker closes
// the channel. Without the example's open_channel, py-amqp waits forever for the next confirm.
func TestCeleryPublishesAfterAChannelError(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
	defer cancel()
	a := startCeleryApp(ctx, t, "direct")
	a.run(t, `import unittest, amqp, shop`)
	a.run(t, `shop.welcome.delay("ada")`)
	a.run(t, `with unittest.TestCase().assertRaisesRegex(amqp.PreconditionFailed, "message size"): `+
		`shop.welcome.delay("x" * (17 << 20))`)
	a.run(t, `shop.welcome.apply_async(["bob"], task_id="after-error")`)
	awaitJob(ctx, t, a.node, "after-error", reportedJob{State: "ready"})
}
