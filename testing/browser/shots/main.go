// Command shots takes screenshots of every view of the web UI, in the light theme, the dark theme
// and at the width of a phone. A simulated shop keeps a three-node cluster busy meanwhile. `make
// screenshot` uses it for the image in the README.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/browser/scene"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

// view describes one screenshot. The command opens path, waits for readySelector, and calls prepare
// if it is set.
type view struct {
	name, path, readySelector string
	prepare                   func(ctx context.Context, t *browser.Tab) error
}

var views = []view{
	{name: "now", path: "", readySelector: "main:has(.findings) #failed ~ .scroll td a"},
	{name: "findings", path: "findings", readySelector: ".findings", prepare: func(ctx context.Context, t *browser.Tab) error {
		return t.Click(ctx, "button", "Next steps for reports.monthly")
	}},
	{name: "queues", path: "queues", readySelector: "tbody tr:not(.placeholder)"},
	{name: "queue", path: "queues/%2F/emails", readySelector: "td.message"},
	{name: "queue-consumers", path: "queues/%2F/emails/consumers", readySelector: "tbody tr:not(.placeholder)"},
	{name: "queue-bindings", path: "queues/%2F/emails/bindings", readySelector: "tbody tr:not(.placeholder)"},
	{name: "queue-settings", path: "queues/%2F/webhooks/settings", readySelector: ".settings"},
	{name: "queue-keys", path: "queues/%2F/imports/keys", readySelector: "td .key"},
	{name: "queue-retrying", path: "queues/%2F/webhooks", readySelector: "td.message"},
	{name: "queue-failing", path: "queues/%2F/crm.sync", readySelector: "td.message"},
	{name: "queue-scheduled", path: "queues/%2F/newsletter", readySelector: ".elsewhere"},
	{name: "streams", path: "streams", readySelector: "tbody tr:not(.placeholder)"},
	{name: "groups", path: "groups", readySelector: "main .empty"},
	{name: "new-feed", path: "feeds", readySelector: "main .empty", prepare: openDialog("New feed")},
	{name: "stream", path: "streams/%2F/order.events", readySelector: "td.message"},
	{name: "stream-consumers", path: "streams/%2F/order.events/consumers", readySelector: "td button"},
	{name: "stream-reset", path: "streams/%2F/order.events/consumers", readySelector: "td button", prepare: openDialog("Reset")},
	{name: "stream-copy", path: "streams/%2F/order.events", readySelector: "td.message", prepare: func(ctx context.Context, t *browser.Tab) error {
		if err := openDialog("Copy to queue")(ctx, t); err != nil {
			return err
		}
		if err := t.Fill(ctx, "dialog [list=targets]", "search.index"); err != nil {
			return err
		}
		return t.AwaitText(ctx, "dialog", "will be copied")
	}},
	{name: "selection", path: "queues/%2F/crm.sync?state=retrying", readySelector: "td.message", prepare: func(ctx context.Context, t *browser.Tab) error {
		return t.Click(ctx, "td.select input", "")
	}},
	{name: "purge", path: "queues/%2F/emails", readySelector: "td.message", prepare: openDialog("Purge")},
	{name: "bind", path: "queues/%2F/emails/bindings", readySelector: "td button", prepare: openDialog("Bind to exchange")},
	{name: "definitions", path: "admin/definitions", readySelector: ".cards"},
	{name: "new-policy", path: "admin/policies", readySelector: "td button", prepare: openDialog("New policy")},
	{name: "jobs", path: "jobs", readySelector: "tbody tr:not(.placeholder), main .empty"},
	{name: "jobs-retrying", path: "jobs/retrying", readySelector: "tbody tr:not(.placeholder)"},
	{name: "jobs-scheduled", path: "jobs/scheduled", readySelector: "tbody tr:not(.placeholder)"},
	{name: "job-types", path: "jobs/types", readySelector: "tbody tr:not(.placeholder)"},
	{name: "job-records", path: "jobs/records", readySelector: "td button"},
	{name: "dead", path: "dead", readySelector: "tbody tr:not(.placeholder)"},
	{name: "dead-messages", path: "queues/%2F/triagemq.dead?died_in=emails&reason=rejected&failure=is+unknown", readySelector: "td.message"},
	{name: "compare", path: "queues/%2F/triagemq.dead?died_in=emails&reason=rejected", readySelector: "td.message", prepare: func(ctx context.Context, t *browser.Tab) error {
		if err := t.Click(ctx, "button", "Compare headers"); err != nil {
			return err
		}
		return t.AwaitText(ctx, ".facet", "")
	}},
	{name: "replay", path: "dead", readySelector: "tbody tr:not(.placeholder)", prepare: func(ctx context.Context, t *browser.Tab) error {
		if err := t.Click(ctx, "button", "Replay"); err != nil {
			return err
		}
		return t.AwaitText(ctx, "dialog", "will be sent back")
	}},
	{name: "schedules", path: "schedules", readySelector: "td time"},
	{name: "schedule", path: "schedules/%2F/nightly-reindex", readySelector: ".runs"},
	{name: "new-schedule", path: "schedules", readySelector: "td time", prepare: openDialog("New schedule")},
	{name: "exchanges", path: "exchanges", readySelector: "tbody tr:not(.placeholder)"},
	{name: "exchange", path: "exchanges/%2F/shop", readySelector: ".routes li"},
	{name: "connections", path: "connections", readySelector: "tbody tr:not(.placeholder)"},
	{name: "connection", path: "queues/%2F/emails/consumers", readySelector: "tbody tr:not(.placeholder)", prepare: func(ctx context.Context, t *browser.Tab) error {
		if err := t.Click(ctx, "td a.name", "emails-worker"); err != nil {
			return err
		}
		return t.AwaitText(ctx, "dl.values", "connection_name")
	}},
	{name: "cluster", path: "cluster", readySelector: "tbody tr:not(.placeholder)"},
	{name: "sites", path: "cluster/sites", readySelector: ".explanation"},
	{name: "backups", path: "cluster/backups", readySelector: ".explanation"},
	{name: "users", path: "admin/users", readySelector: "tbody tr:not(.placeholder)"},
	{name: "user", path: "admin/users/mailer", readySelector: "tbody tr:not(.placeholder)"},
	{name: "access-keys", path: "admin/access-keys", readySelector: "td button"},
	{name: "new-access-key", path: "admin/access-keys", readySelector: "td button", prepare: openDialog("New access key")},
	{name: "vhosts", path: "admin/vhosts", readySelector: "tbody tr:not(.placeholder)"},
	{name: "retry-defaults", path: "admin/vhosts", readySelector: "td button", prepare: openDialog("Retries")},
	{name: "audit", path: "admin/audit", readySelector: "tbody tr:not(.placeholder)"},
	{name: "new-queue", path: "queues", readySelector: "tbody tr:not(.placeholder)", prepare: openDialog("New queue")},
	{name: "policies", path: "admin/policies", readySelector: "tbody tr:not(.placeholder)"},
	{name: "edit", path: "queues/%2F/triagemq.dead?died_in=emails", readySelector: "td.message", prepare: func(ctx context.Context, t *browser.Tab) error {
		if err := t.Click(ctx, "td.message a", ""); err != nil {
			return err
		}
		if err := t.Click(ctx, "button", "Edit"); err != nil {
			return err
		}
		return t.AwaitText(ctx, "dialog", "Headers")
	}},
	{name: "publish", path: "queues/%2F/emails", readySelector: "td.message", prepare: openDialog("Publish")},
	{name: "message", path: "queues/%2F/triagemq.dead?died_in=emails", readySelector: "td.message", prepare: func(ctx context.Context, t *browser.Tab) error {
		if err := t.Click(ctx, "td.message a", ""); err != nil {
			return err
		}
		return t.AwaitText(ctx, "pre.body", "order_confirmed")
	}},
}

// openDialog returns a prepare function that clicks a button and waits for its dialog.
func openDialog(button string) func(ctx context.Context, t *browser.Tab) error {
	return func(ctx context.Context, t *browser.Tab) error {
		if err := t.Click(ctx, "button", button); err != nil {
			return err
		}
		return t.AwaitText(ctx, "dialog", "")
	}
}

var looks = map[string]browser.Look{
	"light": {Width: 1280, Height: 860}, "dark": {Width: 1280, Height: 860, Dark: true}, "phone": {Width: 390, Height: 844, Scale: 2},
}

type options struct {
	binary, chromium, dir, readme string
	wait                          time.Duration
	only                          *regexp.Regexp
	height                        int
	stay                          bool
}

func main() {
	var o options
	flag.StringVar(&o.binary, "binary", "bin/triagemq", "the triagemq `binary`")
	flag.StringVar(&o.chromium, "chromium", servers.ChromiumName(), "the Chromium `binary`")
	flag.StringVar(&o.dir, "dir", "shots", "`directory` for the screenshots")
	flag.StringVar(&o.readme, "readme", "", "capture only the Overview, into this `file`")
	flag.DurationVar(&o.wait, "wait", 40*time.Second, "`duration` for which the workload runs before the first screenshot")
	only := flag.String("only", "", "capture only the views whose names match this `regexp`")
	styles := flag.String("looks", "light,dark,phone", "comma-separated `list` of the looks to capture")
	flag.IntVar(&o.height, "height", 0, "minimum height of the screenshots in `pixels`, to see more than the first screen")
	flag.BoolVar(&o.stay, "stay", false, "keep the cluster running until Ctrl-C")
	flag.Parse()
	o.only = regexp.MustCompile(*only)
	maps.DeleteFunc(looks, func(name string, _ browser.Look) bool { return !slices.Contains(strings.Split(*styles, ","), name) })
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, &o); err != nil {
		fmt.Fprintln(os.Stderr, "shots:", err)
		stop()
		os.Exit(1)
	}
}

func run(ctx context.Context, o *options) error {
	dir, err := os.MkdirTemp("", "triagemq-shots-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	cluster, err := harness.Open(harness.Config{Binary: o.binary, Dir: dir, Nodes: 3})
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := cluster.AwaitReady(ctx); err != nil {
		return err
	}
	var endpoints []string
	for _, n := range cluster.Nodes {
		endpoints = append(endpoints, n.AMQP)
	}
	address := "http://" + cluster.Nodes[0].HTTP
	fmt.Println(address)
	if o.readme == "" {
		if err := withBrowser(ctx, o, address, captureEmpty); err != nil {
			return err
		}
	}
	if err := scene.Staff(ctx, cluster.Nodes[0]); err != nil {
		return err
	}
	workloadCtx, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() { done <- scene.Play(workloadCtx, endpoints) }()
	defer func() { cancel(); <-done }()

	select {
	case <-time.After(o.wait):
	case err := <-done:
		done <- nil
		return err
	}
	if err := withBrowser(ctx, o, address, captureBusy); err != nil {
		return err
	}
	if o.stay {
		<-ctx.Done()
	}
	return nil
}

func withBrowser(ctx context.Context, o *options, address string, capture func(context.Context, *options, *browser.Tab, string) error) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	b, err := browser.Open(o.chromium)
	if err != nil {
		return err
	}
	defer b.Close()
	t, err := b.Open(ctx, address)
	if err != nil {
		return err
	}
	err = capture(ctx, o, t, address)
	if pageErrors := t.Complaints(); len(pageErrors) > 0 {
		err = errors.Join(err, fmt.Errorf("the browser complains: %s", strings.Join(pageErrors, "\n")))
	}
	return err
}

// captureEmpty captures the views that a new user sees first.
func captureEmpty(ctx context.Context, o *options, t *browser.Tab, address string) error {
	if err := captureViews(ctx, o, t, address, view{name: "sign-in", readySelector: "form"}); err != nil {
		return err
	}
	if err := t.SignIn(ctx, "guest", "guest"); err != nil {
		return err
	}
	return captureViews(ctx, o, t, address, view{name: "empty", readySelector: ".steps pre"})
}

// captureBusy captures the views of the running shop.
func captureBusy(ctx context.Context, o *options, t *browser.Tab, address string) error {
	if err := t.SignIn(ctx, "guest", "guest"); err != nil {
		return err
	}
	if o.readme != "" {
		return views[0].capture(ctx, t, address, browser.Look{Width: 1360, Height: 1560, Scale: 1.25}, o.readme)
	}
	return captureViews(ctx, o, t, address, views...)
}

func captureViews(ctx context.Context, o *options, t *browser.Tab, address string, views ...view) error {
	for _, v := range views {
		if !o.only.MatchString(v.name) {
			continue
		}
		for name, look := range looks {
			look.Height = max(look.Height, o.height)
			if err := v.capture(ctx, t, address, look, filepath.Join(o.dir, v.name+"-"+name+".png")); err != nil {
				return fmt.Errorf("%s, %s: %w", v.name, name, err)
			}
		}
	}
	return nil
}

// isLoaded is a JavaScript expression that is true once no table or chart is waiting for its data.
const isLoaded = "!document.querySelector('[aria-busy=true], .plot:not(:has(canvas))')"

func (v *view) capture(ctx context.Context, t *browser.Tab, address string, look browser.Look, file string) error {
	if err := t.See(ctx, look); err != nil {
		return err
	}
	if err := t.Go(ctx, "about:blank"); err != nil { // Reset the UI's state.
		return err
	}
	if err := t.Go(ctx, address+"/#/"+v.path); err != nil {
		return err
	}
	if err := t.AwaitText(ctx, v.readySelector, ""); err != nil {
		return err
	}
	if v.prepare != nil {
		if err := v.prepare(ctx, t); err != nil {
			return err
		}
	}
	if err := t.Await(ctx, isLoaded); err != nil {
		return err
	}
	return t.Shoot(ctx, file)
}
