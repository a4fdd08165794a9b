package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// finishTimeout is the time that a worker has to acknowledge the jobs that it has run.
const finishTimeout = 20 * time.Second

// jobStore is the server that a contender uses.
type jobStore interface {
	url() string
	// unfinished counts the jobs that are waiting or running.
	unfinished(context.Context) (int64, error)
	// hasKept reports whether the server remembers a finished job.
	hasKept(ctx context.Context, id string) (bool, error)
}

// openStore chooses the leader in the first round, and then each follower.
func (t jobTrial) openStore(ctx context.Context, c cluster) (jobStore, error) {
	nodes, isTriageMQ := c.(triageMQNodes)
	if !isTriageMQ {
		return redisJobs{address: c.urls()[0], lists: t.contender.redisLists}, nil
	}
	leader, err := nodes.AwaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	node := nodes.Nodes[(slices.Index(nodes.Nodes, leader)+t.round)%len(nodes.Nodes)]
	if t.contender.isBare {
		err = harness.Declare(node, jobQueue, amqp.Table{"x-queue-type": "quorum"})
	}
	return triageMQJobs{node}, err
}

// checkFinished checks that the server knows that all jobs are done, and that it keeps finished
// jobs only if it should.
func checkFinished(ctx context.Context, store jobStore, lastID string, keeps bool) error {
	ctx, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	return harness.Poll(ctx, func() error {
		unfinished, err := store.unfinished(ctx)
		if err != nil {
			return err
		}
		if unfinished > 0 {
			return fmt.Errorf("the server still has %d unfinished jobs", unfinished)
		}
		isKept, err := store.hasKept(ctx, lastID)
		if err == nil && isKept != keeps {
			return fmt.Errorf("the server has kept the last job: %t, want %t", isKept, keeps)
		}
		return err
	})
}

type triageMQJobs struct{ node *harness.Node }

func (s triageMQJobs) url() string { return s.node.URL() }

func (s triageMQJobs) unfinished(ctx context.Context) (int64, error) {
	var queue struct{ Messages int64 }
	err := s.get(ctx, "queues/%2F/"+jobQueue, &queue)
	return queue.Messages, err
}

func (s triageMQJobs) hasKept(ctx context.Context, id string) (bool, error) {
	var job struct{ State string }
	err := s.get(ctx, "jobs/%2F/status?queue="+jobQueue+"&id="+url.QueryEscape(id), &job)
	return job.State == "succeeded", err
}

func (s triageMQJobs) get(ctx context.Context, path string, answer any) error {
	address := "http://" + s.node.Login + "@" + s.node.HTTP + "/api/" + path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(answer)
}

type redisJobs struct {
	address string
	lists   []string
}

func (s redisJobs) url() string { return "redis://" + s.address }

func (s redisJobs) unfinished(ctx context.Context) (int64, error) {
	conn := dialRedis(s.address)
	defer conn.Close()
	// Celery moves a job from its list to this hash when it delivers the job.
	count, err := conn.HLen(ctx, "unacked").Result()
	if err != nil {
		return 0, err
	}
	for _, list := range s.lists {
		length, err := conn.LLen(ctx, list).Result()
		if err != nil {
			return 0, err
		}
		count += length
	}
	return count, nil
}

func (s redisJobs) hasKept(ctx context.Context, id string) (bool, error) {
	conn := dialRedis(s.address)
	defer conn.Close()
	found, err := conn.Exists(ctx, "bull:"+jobQueue+":"+id, "celery-task-meta-"+id).Result()
	return found > 0, err
}
