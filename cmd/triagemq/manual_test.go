package main

import (
	"html"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/transport/manual"
)

// TestEveryPageIsEmbedded checks the patterns of the embedded files. They must include every page,
// and every file below docs to which a page links.
func TestEveryPageIsEmbedded(t *testing.T) {
	repository := os.DirFS("../..")
	link := regexp.MustCompile(`\]\(([^):#\s]+)`)
	pages := []string{"README.md", "CHANGELOG.md"}
	err := fs.WalkDir(repository, "docs", func(name string, _ fs.DirEntry, err error) error {
		if path.Base(name) == "node_modules" {
			return fs.SkipDir
		}
		if path.Ext(name) == ".md" {
			pages = append(pages, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		text, err := fs.ReadFile(triagemq.Manual(), page)
		if err != nil {
			t.Errorf("add a pattern to manual.go: %v", err)
		}
		for _, m := range link.FindAllSubmatch(text, -1) {
			target := path.Join(path.Dir(page), string(m[1]))
			info, err := fs.Stat(repository, target)
			if err != nil || info.IsDir() || !strings.HasPrefix(target, "docs/") {
				continue // testing/lint reports a missing file.
			}
			_, err = fs.Stat(triagemq.Manual(), target)
			if err != nil {
				t.Errorf("add a pattern to manual.go for %s, to which %s links", target, page)
			}
		}
	}
}

// TestServedManualHasNoBrokenLinks follows every link from the contents, and checks that it reaches
// every page.
func TestServedManualHasNoBrokenLinks(t *testing.T) {
	handler := manualHandler()
	bodies := map[string]string{} // by path
	pending := []string{}
	fetch := func(from string, target *url.URL) string {
		body, fetched := bodies[target.Path]
		if fetched {
			return body
		}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, target.Path, nil))
		if w.Code != http.StatusOK {
			t.Errorf("%s links to %s, which has the status %d", from, target, w.Code)
		}
		bodies[target.Path] = w.Body.String()
		if strings.HasPrefix(w.Header().Get("Content-Type"), "text/html") {
			pending = append(pending, target.Path)
		}
		return w.Body.String()
	}
	link := regexp.MustCompile(` (?:href|src)="([^"]*)"`)
	fetch("the web UI", &url.URL{Path: "/docs/"})
	for i := 0; i < len(pending); i++ {
		page := &url.URL{Path: pending[i]}
		for _, m := range link.FindAllStringSubmatch(bodies[page.Path], -1) {
			target, err := page.Parse(html.UnescapeString(m[1]))
			if err != nil {
				t.Fatal(err)
			}
			if target.Scheme != "" || !strings.HasPrefix(target.Path, "/docs/") {
				continue // The browser tests load the web UI and its stylesheet.
			}
			body := fetch(page.Path, target)
			if target.Fragment != "" && !strings.Contains(body, ` id="`+target.Fragment+`"`) {
				t.Errorf("%s links to %s, which has no such heading", page, target)
			}
		}
	}
	err := fs.WalkDir(triagemq.Manual(), "docs", func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == ".md" && name != "docs/README.md" && bodies["/"+name] == "" {
			t.Errorf("no link leads to %s", name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestPagesHaveNoRawHTML checks that no page loses text when it is served, for example a
// placeholder in angle brackets. Comments are omitted on purpose.
func TestPagesHaveNoRawHTML(t *testing.T) {
	harmless := regexp.MustCompile("(?s)```.*?```|``.*?``|`[^`]*`|<!--.*?-->|<https?://[^>]*>|\\\\<")
	tag := regexp.MustCompile(`</?[A-Za-z][\w-]*(\s[^<>\n]*)?/?>`)
	err := fs.WalkDir(triagemq.Manual(), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		text, err := fs.ReadFile(triagemq.Manual(), name)
		for _, found := range tag.FindAll(harmless.ReplaceAll(text, nil), -1) {
			t.Errorf("%s has the HTML %s", name, found)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestDocsCommand(t *testing.T) {
	for _, c := range []struct {
		line           string
		code           int
		stdout, stderr string
	}{
		{"docs", exit.OK, "(tutorial.md)", ""},
		{"docs tutorial", exit.OK, "# Tutorial", ""},
		{"docs docs/contributing.md#writing-tests", exit.OK, "### Writing tests\n", ""},
		{"docs how do I write tests with fuzzing?", exit.OK, "  $ triagemq docs ", ""},
		{"docs tutorial#qqq", exit.Failed, "", `the page tutorial has no section "qqq"`},
		{"docs qqq", exit.Failed, "", `nothing in the manual matches "qqq"`},
	} {
		code, stdout, stderr := runLine(t, c.line)
		if code != c.code || !strings.Contains(stdout, c.stdout) || !strings.Contains(stderr, c.stderr) {
			t.Errorf("%s exited with %d and printed %q and %q", c.line, code, stdout, stderr)
		}
	}
}

// TestQuestionsFindTheirPage checks that a new user's question leads to the page that answers it.
// If a change to a page breaks this, improve that page's title, first sentence or description in
// the index.
func TestQuestionsFindTheirPage(t *testing.T) {
	m, err := manual.Open(triagemq.Manual())
	if err != nil {
		t.Fatal(err)
	}
	const rankMax = 3
	for question, want := range map[string]string{
		"how do I run a job in ten minutes?":                    "jobs/run-later",
		"how do I retry a failed job with exponential backoff?": "jobs/retries",
		"where did my job go?":                                  "jobs/find",
		"how do I stop a job that is already running?":          "jobs/cancel",
		"run something every night at 3am":                      "jobs/cron",
		"send at most 10 emails per second":                     "jobs/rate-limits",
		"how do I avoid enqueueing the same job twice?":         "jobs/unique",
		"how do I replay failed jobs?":                          "jobs/dead-letters",
		"what is the maximum message size?":                     "reference/limits",
		"how do I add a fourth node?":                           "operations/nodes",
		"can I lose messages if a server crashes?":              "reference/guarantees",
		"how do I back up to S3?":                               "operations/backup",
		"how do I use it with celery?":                          "clients/celery",
		"how do I create a user with a password?":               "operations/users",
		"the disk is full, what now?":                           "operations/troubleshooting",
		"give some jobs higher priority":                        "jobs/priorities",
		"one customer floods the queue":                         "jobs/fair-share",
		"process jobs for the same user in order":               "jobs/order",
		"do something after all jobs finish":                    "jobs/batches",
		"worker takes too long timeout":                         "jobs/progress",
		"call a webhook for each job":                           "jobs/http-worker",
		"limit queue length":                                    "jobs/queue-settings",
		"empty a queue":                                         "jobs/manage",
		"pause a queue":                                         "jobs/manage",
		"enable ssl":                                            "operations/tls",
		"login with okta":                                       "operations/identity-providers",
		"how much ram do I need":                                "operations/sizing",
		"prometheus metrics":                                    "operations/monitoring",
		"rolling upgrade":                                       "operations/upgrades",
		"restore from backup":                                   "operations/restore",
		"move from rabbitmq":                                    "clients/rabbitmq",
		"use boto3":                                             "clients/sqs",
		"kafka consumer":                                        "events/kafka",
		"replay old events":                                     "events/streams",
		"publish over http with curl":                           "jobs/enqueue",
		"x-delay":                                               "reference/amqp",
		"run with docker compose":                               "operations/container",
		"exactly once":                                          "jobs/idempotency",
		"forgot admin password":                                 "operations/users",
		"publishers are blocked":                                "operations/troubleshooting",

		"How do I send my first job and consume it from Python?":                           "tutorial",
		"Where do jobs go after they fail too many times, and how do I replay them?":       "jobs/dead-letters",
		"My job takes an hour, how do I keep it from being redelivered to another worker?": "jobs/progress",
		"How do I make urgent jobs jump the queue?":                                        "jobs/priorities",
		"How do I set up a three node cluster for production?":                             "operations/install",
		"How do I upgrade without downtime?":                                               "operations/upgrades",

		// Web developers use the words of their frameworks and of other job queues.
		"Do I need Redis or Postgres to run this?":             "comparison",
		"fastapi async def tasks":                              "clients/python",
		"how do I send an email 24 hours after signup":         "jobs/run-later",
		"jobs stuck in pending, worker not picking them up":    "operations/troubleshooting",
		"What happens to a job if the worker gets OOM killed?": "jobs/worker",
		"switch celery from redis":                             "clients/celery",
		"dashboard login":                                      "operations/web-ui",
		"run a task after several others have all finished":    "jobs/batches",
		"max payload size":                                     "jobs/enqueue",
		"rerun everything that failed last night":              "jobs/dead-letters",
		"get the return value of a job":                        "jobs/status",
		"enqueue after database commit django":                 "clients/django",
		"does it work with Django 4.2":                         "clients/django",
		"pass a model instance to a task":                      "jobs/enqueue",
		"sentry integration":                                   "jobs/middleware",
		"auto reload worker on code change":                    "jobs/worker",
		"chain tasks":                                          "jobs/batches",
		"deploy on heroku":                                     "operations/install",
		"is a single server enough":                            "operations/install",
		"revoke a task":                                        "jobs/cancel",
		"periodic tasks":                                       "jobs/cron",
		"why did my task execute twice":                        "jobs/idempotency",
		"migrate from bullmq":                                  "clients/sidekiq-bullmq",
		"typescript client":                                    "clients/typescript",
		"is there something like flower or bull board":         "operations/web-ui",

		// They also search for symptoms and everyday tasks.
		"logging":                             "jobs/middleware",
		"run code before every job":           "jobs/middleware",
		"notify me when a job fails":          "jobs/middleware",
		"do not retry this error":             "jobs/retries",
		"where is data stored":                "operations/install",
		"address already in use":              "install",
		"script hangs after enqueue":          "jobs/enqueue",
		"enqueue my first job":                "jobs/enqueue",
		"CORS":                                "reference/http-api",
		"debug a task with breakpoint":        "jobs/worker",
		"get job id inside the task":          "jobs/worker",
		"nginx reverse proxy":                 "operations/web-ui",
		"DoesNotExist in task race condition": "clients/django",

		"run worker as systemd service":             "jobs/worker",
		"how much RAM and CPU does the broker need": "operations/sizing",
		"pass request id to job logs":               "jobs/middleware",
		"are job arguments encrypted at rest":       "jobs/enqueue",
		"find all jobs for an order id":             "jobs/find",
		"cpu heavy job blocks node event loop":      "jobs/worker",
		"nestjs inject service into handler":        "clients/typescript",
		"rotate broker password without downtime":   "operations/users",
		"who deleted a job audit log":               "jobs/manage",
		"self signed certificate error in worker":   "operations/tls",
		"rename a task safely":                      "jobs/worker",
		"connection string multiple nodes":          "clients/typescript",
		"enqueue from a server action on Vercel":    "clients/typescript",
		"autoscale workers on queue depth":          "operations/kubernetes",
		"delete a user's personal data":             "operations/erasure",
		"poison job crashes worker":                 "jobs/worker",
	} {
		var found []string
		for _, r := range m.Search(question) {
			found = append(found, manual.ShortName(r.Page))
		}
		rank := slices.Index(found, want) + 1
		if rank == 0 || rank > rankMax {
			t.Errorf("%q finds %q, want %s among the first %d", question, found, want, rankMax)
		}
	}
}
