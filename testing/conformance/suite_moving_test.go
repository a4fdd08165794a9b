//go:build conformance

package conformance

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/servers"
	"github.com/triagemq/triagemq/testing/terminal"
)

// suiteMoving runs the commands of the page that migrates a Celery application from RabbitMQ.
func suiteMoving() Suite {
	return Suite{
		Name: "moving", About: "The commands in docs/examples/from-rabbitmq.md, which migrate Celery workers and tasks from RabbitMQ",
		Debian:  []string{"celery"},
		Timeout: 5 * time.Minute,
		Alone:   true,
		Version: ReferenceVersion,
		Run: func(ctx context.Context, w *World) ([]Outcome, error) {
			old, err := OpenRabbitMQ(ctx, w.Cache, filepath.Join(w.Dir, "rabbitmq"))
			if err != nil {
				return nil, err
			}
			defer old.Close()
			const host = "127.0.0.2" // the cluster has the standard ports on 127.0.0.1
			for port, backend := range map[string]string{":5672": old.AMQP, ":15672": old.HTTP} {
				b, err := NewBalancer([]string{backend}, host+port)
				if err != nil {
					return nil, err
				}
				defer b.Close()
			}
			return followMoving(ctx, w, host)
		},
	}
}

// followMoving runs the commands of the migration guide against the RabbitMQ server at the given
// host.
func followMoving(ctx context.Context, w *World, rabbitMQ string) ([]Outcome, error) {
	examples := filepath.Join("..", "..", "docs", "examples")
	page, err := os.ReadFile(filepath.Join(examples, "from-rabbitmq.md"))
	if err != nil {
		return nil, err
	}
	if err := copyOver(w.Dir, filepath.Join(examples, "celery")); err != nil {
		return nil, err
	}
	if err := servers.DeferCelerySignals(filepath.Join(w.Dir, "shop.py")); err != nil {
		return nil, err
	}
	env := append(os.Environ(), w.Env()...)
	env = append(env, "PATH="+filepath.Dir(os.Getenv("TRIAGEMQ_TEST_BINARY"))+":/usr/bin:"+os.Getenv("PATH"))
	o := Outcome{Name: "the page"}
	if err := terminal.Follow(ctx, strings.ReplaceAll(string(page), "rabbit.example.org", rabbitMQ), w.Dir, env); err != nil {
		o.Status, o.Text = Failed, err.Error()
	}
	return []Outcome{o}, nil
}
