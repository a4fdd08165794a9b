package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

const (
	jobQueue = "jobs"
	// sampleInterval is the time between two looks at a running worker.
	sampleInterval = 100 * time.Millisecond
	// jobTimeMax bounds a trial together with setupTimeout. Celery needs about a tenth of it.
	jobTimeMax = 20 * time.Millisecond
	// jobArguments has 220 bytes with the argument "n", which is the job's number.
	jobArguments = `{"to":"ada.lovelace@example.org","subject":"Your order has just been shipped",` +
		`"template":"order-shipped","locale":"en-GB","order":20270117,` +
		`"items":["notebook","fountain pen","ink"],"total":42.5,"is_gift":false}`
)

// jobTrial fills the queue of one contender on new servers, and then lets its worker drain it.
type jobTrial struct {
	plan      *jobPlan
	language  jobLanguage
	contender contender
	round     int
}

// jobSettings is the value of the variable JOB_BENCHMARK, which the programs in jobs read. With the
// argument "fill", a program enqueues the jobs and prints a filledQueue. With "work", it runs them
// until it is killed, and records them in the file of a jobLedger.
type jobSettings struct {
	URL       string          `json:"url"`
	Queue     string          `json:"queue"`
	Arguments json.RawMessage `json:"arguments"`
	Jobs      int             `json:"jobs"`
	Singles   int             `json:"singles"` // the last jobs are enqueued one at a time
	Slots     int             `json:"slots"`
	Keeps     bool            `json:"keeps"`
	Ledger    string          `json:"ledger"`
}

type filledQueue struct {
	Versions      string    `json:"versions"`
	EnqueueMillis []float64 `json:"enqueue_millis"` // of each single enqueue
	// BareMillis has the times of the bare transport, if it took turns with the contender.
	BareMillis []float64 `json:"bare_millis"`
	LastID     string    `json:"last_id"`
}

func (t jobTrial) run(ctx context.Context) (outcome jobOutcome, err error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout+time.Duration(t.language.jobs)*jobTimeMax)
	defer cancel()
	var b broker = triageMQ{binary: t.plan.binary}
	if t.contender.redisLists != nil {
		b = &redisStreams{syncsEachSecond: true}
	}
	if err := b.install(ctx); err != nil {
		return outcome, err
	}
	err = withCluster(ctx, b, disk{ID: fastDisk}, func(c cluster, dir string) error {
		outcome, err = t.runOn(ctx, c, dir)
		return err
	})
	if redis, ok := b.(*redisStreams); ok {
		outcome.Versions += " on Redis " + redis.version
	}
	return outcome, err
}

func (t jobTrial) runOn(ctx context.Context, c cluster, dir string) (o jobOutcome, err error) {
	store, err := t.openStore(ctx, c)
	if err != nil {
		return o, err
	}
	workerDir, err := os.MkdirTemp(dir, "worker")
	if err != nil {
		return o, err
	}
	ledger, err := createJobLedger(filepath.Join(workerDir, "ledger"), t.language.jobs)
	if err != nil {
		return o, err
	}
	defer ledger.file.Close()
	env, err := t.environment(store.url(), ledger.file.Name())
	if err != nil {
		return o, err
	}
	if o.filledQueue, err = t.fill(ctx, env); err != nil {
		return o, fmt.Errorf("enqueueing: %w", err)
	}
	syscall.Sync() // Earlier writes must not reach the disk during the measurement.

	worker, err := openProcesses(workerDir, disk{ID: fastDisk})
	if err != nil {
		return o, err
	}
	defer worker.close()
	if err := worker.spawn(env, t.language.interpreter, t.program(), "work"); err != nil {
		return o, err
	}
	if o.samples, err = watchWorker(ctx, worker, c, ledger); err != nil {
		return o, fmt.Errorf("%w\n%s", err, worker.tail())
	}
	if err := checkFinished(ctx, store, o.LastID, t.contender.keeps); err != nil {
		return o, err
	}
	o.runs, err = ledger.runs()
	return o, err
}

func (t jobTrial) program() string { return filepath.Join("jobs", t.contender.program) }

func (t jobTrial) environment(url, ledger string) ([]string, error) {
	settings, err := json.Marshal(jobSettings{
		URL: url, Queue: jobQueue, Arguments: json.RawMessage(jobArguments), Jobs: t.language.jobs,
		Singles: t.plan.singles, Slots: t.language.slots, Keeps: t.contender.keeps, Ledger: ledger,
	})
	return []string{"JOB_BENCHMARK=" + string(settings), "PYTHONPATH=../../client/python/src"}, err
}

func (t jobTrial) fill(ctx context.Context, env []string) (filled filledQueue, err error) {
	cmd := exec.CommandContext(ctx, t.language.interpreter, t.program(), "fill")
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return filled, err
	}
	err = json.Unmarshal(out, &filled)
	return filled, err
}

// watchWorker samples the use of CPU time and memory until the worker has run every job.
func watchWorker(ctx context.Context, worker *processes, servers cluster, ledger *jobLedger) ([]jobSample, error) {
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	var samples []jobSample
	for {
		s := jobSample{at: float64(time.Now().UnixMicro()) / 1e6}
		var errs [4]error
		var isComplete bool
		s.workerCPU, errs[0] = worker.cpuTime()
		s.serverCPU, errs[1] = servers.cpuTime()
		s.residentBytes, errs[2] = worker.resident()
		isComplete, errs[3] = ledger.isComplete()
		if err := errors.Join(errs[:]...); err != nil {
			return nil, err
		}
		if s.residentBytes == 0 {
			return nil, errors.New("the worker has exited")
		}
		samples = append(samples, s)
		if isComplete {
			return samples, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, fmt.Errorf("the worker has not run every job: %w", ctx.Err())
		}
	}
}
