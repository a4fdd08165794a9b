//go:build ha

package library

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/ports"
	"github.com/triagemq/triagemq/testing/servers"
)

// frameworkApp is a Rails or Laravel application that has been set up as its guide says.
type frameworkApp struct {
	*project
	cluster  *harness.Cluster
	queue    string // the queue that the guide creates
	server   string // the command of the web server, without its address
	webAddr  string
	jobsAddr string // replaces the address in the Procfile
}

func newRailsApp(t *testing.T) *frameworkApp {
	servers.Need(t, "puma", "rails")
	a := newFrameworkApp(t, "rails", "default", "lib")
	check(t, os.Rename(a.path("lib/jobs.ru"), a.path("jobs.ru")))
	a.env = append(a.env, "RAILS_ENV=production", "TRIAGEMQ_WEBHOOK_SECRET=whsec_"+strings.Repeat("abcd", 11))
	a.server = "puma --preload --workers 2 --threads 4 --bind tcp://"
	return a
}

func newLaravelApp(t *testing.T) *frameworkApp {
	servers.Need(t, "php", "/usr/share/php/Illuminate/autoload.php", "/usr/share/php/GuzzleHttp/autoload.php")
	a := newFrameworkApp(t, "laravel", "laravel", "app/Queue")
	check(t, os.MkdirAll(a.path("bootstrap/cache"), 0o755))
	a.shell("php artisan shop:install")
	a.server = "env PHP_CLI_SERVER_WORKERS=4 php -q -S "
	return a
}

func newFrameworkApp(t *testing.T, name, queue, exampleDir string) *frameworkApp {
	c := harness.Start(t, 3)
	check(t, c.AwaitVoters(within(t)))
	var amqpURLs, httpURLs []string
	for _, n := range c.Nodes {
		amqpURLs = append(amqpURLs, n.URL())
		httpURLs = append(httpURLs, "http://guest:guest@"+n.HTTP)
	}
	a := &frameworkApp{project: newProject(t, name, amqpURLs...), cluster: c, queue: queue}
	a.jobsAddr = a.freeAddr()
	// The applications must never use a database from the developer's environment.
	a.env = slices.DeleteFunc(a.env, func(v string) bool { return strings.HasPrefix(v, "DATABASE_URL=") })
	a.env = append(a.env, "TRIAGEMQ_URL="+strings.Join(httpURLs, ","), "PATH="+filepath.Dir(harness.Binary(t))+":"+os.Getenv("PATH"))
	check(t, os.CopyFS(a.path(exampleDir), os.DirFS("../../docs/examples/"+name)))
	a.shell(strings.Join(frameworkGuideBlocks(t, name)["sh"], ""))
	return a
}

// step runs a subtest. The processes that it starts end with it.
func (a *frameworkApp) step(name string, test func(*frameworkApp)) {
	a.Run(name, func(t *testing.T) {
		inner := *a
		inner.project = &project{T: t, dir: a.dir, env: a.env}
		test(&inner)
	})
}

func (a *frameworkApp) shell(script string) string {
	a.Helper()
	return a.run("sh", "-ec", script)
}

func (a *frameworkApp) freeAddr() string {
	lease := must(ports.Take(1))(a.T)
	a.Cleanup(lease.Close)
	return fmt.Sprint("127.0.0.1:", lease.Ports[0])
}

func (a *frameworkApp) startWeb() {
	a.webAddr = a.freeAddr()
	a.start(strings.Fields(a.server + a.webAddr)...)
	a.awaitListener(a.webAddr)
}

// startWorker starts the processes of the Procfile. The first of them runs the jobs.
func (a *frameworkApp) startWorker() (processes []*os.Process) {
	for line := range strings.Lines(string(must(os.ReadFile(a.path("Procfile")))(a.T))) {
		name, command, _ := strings.Cut(strings.ReplaceAll(line, "127.0.0.1:3001", a.jobsAddr), ":")
		processes = append(processes, a.start(append([]string{"env"}, strings.Fields(command)...)...))
		if name == "jobs" {
			a.awaitListener(a.jobsAddr)
		}
	}
	return processes
}

func (a *frameworkApp) awaitListener(addr string) {
	eventually(a.T, func() error {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// post makes the application enqueue a job, and returns the job's ID or the exception.
func (a *frameworkApp) post(query string) (id string, err error) {
	response, err := webClient.Post("http://"+a.webAddr+"/?"+query, "text/plain", nil)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

func (a *frameworkApp) enqueue(query string) (id string) {
	a.Helper()
	return must(a.post(query))(a.T)
}

func (a *frameworkApp) expectException(query, want string) {
	a.Helper()
	_, err := a.post(query)
	a.expectText(fmt.Sprint(err), want)
	if strings.Contains(err.Error(), "guest:guest") {
		a.Fatalf("the exception has the password: %v", err)
	}
}

func (a *frameworkApp) expectText(text string, parts ...string) {
	a.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			a.Fatalf("%q is missing from:\n%s", part, text)
		}
	}
}

func (a *frameworkApp) broker(queue string) *scene {
	return &scene{T: a.T, node: a.cluster.Nodes[0], queue: queue}
}

func (a *frameworkApp) awaitState(id string, states ...string) jobStatus {
	a.Helper()
	return a.broker(a.queue).awaitState(id, states...)
}

// mark creates a file, and returns a function that removes it.
func (a *frameworkApp) mark(file string) (remove func()) {
	check(a.T, os.WriteFile(a.path(file), nil, 0o644))
	return func() { check(a.T, os.Remove(a.path(file))) }
}

// awaitRuns waits until the job with this name has started exactly so many times.
func (a *frameworkApp) awaitRuns(name string, want int) {
	a.Helper()
	eventually(a.T, func() error {
		runs, err := os.ReadFile(a.path(name + ".runs"))
		if len(runs) != want {
			return fmt.Errorf("job %s has run %d times, want %d (%v)", name, len(runs), want, err)
		}
		return nil
	})
}
