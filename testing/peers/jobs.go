package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
)

// jobPlan says what the command "peers jobs" measures.
type jobPlan struct {
	binary     string
	languages  []jobLanguage
	rounds     int
	singles    int // the number of jobs that are enqueued one at a time
	memoryJobs int // if positive, the memory of a worker is measured instead of the rates
}

// jobLanguage is a runtime with its contenders. They all get the same jobs and slots.
type jobLanguage struct {
	id, title   string
	interpreter string
	jobs, slots int
	contenders  []contender
	ratios      []jobRatio
}

// contender is a job library or a bare transport, in one configuration.
type contender struct {
	id      string // as -clients names it
	title   string
	program string // in the directory jobs
	// redisLists has the keys of the lists that hold a peer's unfinished jobs. It is empty for a
	// contender that uses TriageMQ.
	redisLists []string
	isBare     bool // the program expects its queue to exist
	keeps      bool // finished jobs are kept
}

// jobRatio divides a figure of one contender by that of another.
type jobRatio struct {
	figure    string
	of, to    contender
	isPaired  bool    // the divisor is the bareEnqueueTime of the first contender instead
	targetMin float64 // zero if there is none
	targetMax float64 // zero if there is none
}

func typeScriptJobs() jobLanguage {
	lists := []string{"bull:jobs:wait", "bull:jobs:active"}
	ours := contender{id: "library", title: "TriageMQ", program: "with-triagemq.js"}
	oursKeeping := contender{id: "records", title: "TriageMQ with job records", program: ours.program, keeps: true}
	bare := contender{id: "bare", title: "amqplib alone", program: "with-amqplib.js", isBare: true}
	peer := contender{id: "peer", title: "BullMQ", program: "with-bullmq.js", redisLists: lists}
	peerKeeping := peer
	peerKeeping.title, peerKeeping.keeps = "BullMQ with finished jobs", true
	return jobLanguage{
		id: "typescript", title: "Node.js", interpreter: "node", jobs: 40_000, slots: 100,
		contenders: []contender{bare, ours, peer, peerKeeping, oursKeeping},
		ratios: []jobRatio{
			{figure: jobRate, of: ours, to: peer, targetMin: 2.5},
			{figure: jobRate, of: oursKeeping, to: peerKeeping},
			{figure: jobRate, of: bare, to: peer},
			{figure: enqueueTime, of: ours, isPaired: true, targetMax: 1.3},
			{figure: enqueueTime, of: ours, to: peer},
		},
	}
}

func pythonJobs() jobLanguage {
	ours := contender{id: "library", title: "TriageMQ", program: "with_triagemq.py"}
	oursKeeping := contender{id: "records", title: "TriageMQ with job records", program: ours.program, keeps: true}
	bare := contender{id: "bare", title: "pika alone", program: "with_pika.py", isBare: true}
	peer := contender{id: "peer", title: "Celery", program: "with_celery.py", redisLists: []string{"jobs"}}
	return jobLanguage{
		id: "python", title: "Python", interpreter: "python3", jobs: 6000, slots: 8,
		contenders: []contender{bare, ours, peer, oursKeeping},
		ratios: []jobRatio{
			{figure: jobRate, of: ours, to: peer, targetMin: 3},
			{figure: jobRate, of: oursKeeping, to: peer},
			{figure: jobRate, of: bare, to: peer},
			{figure: enqueueTime, of: ours, isPaired: true, targetMax: 1.3},
			{figure: enqueueTime, of: ours, to: peer},
		},
	}
}

func parseJobPlan(args []string) (*jobPlan, error) {
	p := &jobPlan{}
	node, python := typeScriptJobs(), pythonJobs()
	fs := flag.NewFlagSet("peers jobs", flag.ContinueOnError)
	fs.StringVar(&p.binary, "binary", "../../bin/triagemq", "`path` of the triagemq binary")
	fs.StringVar(&python.interpreter, "python", python.interpreter, "`path` of a Python that has pika, Celery and redis")
	languages := fs.String("languages", "", "comma-separated `list` of typescript, python (default both)")
	clients := fs.String("clients", "", "comma-separated `list` of library, records, peer, bare (default all, or records with -memory)")
	fs.IntVar(&p.rounds, "rounds", 3, "`number` of rounds; the clients use another node in each")
	fs.IntVar(&node.jobs, "typescript-jobs", node.jobs, "`number` of jobs for each Node.js worker")
	fs.IntVar(&python.jobs, "python-jobs", python.jobs, "`number` of jobs for each Python worker")
	fs.IntVar(&p.singles, "singles", 2000, "`number` of those jobs that are enqueued one at a time")
	fs.IntVar(&p.memoryJobs, "memory", 0, "instead of the rates, measure the memory of each worker over this `number` of jobs")
	if err := fs.Parse(args); err != nil {
		return nil, err
	}
	if p.memoryJobs != 0 {
		node.jobs, python.jobs = p.memoryJobs, p.memoryJobs
		*clients = cmp.Or(*clients, "records")
	}
	switch {
	case fs.NArg() > 0:
		return nil, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	case p.rounds < 1 || p.singles < 100:
		return nil, errors.New("-rounds must be at least 1, and -singles at least 100")
	case min(node.jobs, python.jobs) < p.singles:
		return nil, fmt.Errorf("each number of jobs must be at least -singles, which is %d", p.singles)
	}
	var errs [2]error
	contenderID := func(c contender) string { return c.id }
	node.contenders, errs[0] = choose("-clients", *clients, node.contenders, contenderID)
	python.contenders, _ = choose("-clients", *clients, python.contenders, contenderID) // It has the same IDs.
	p.languages, errs[1] = choose("-languages", *languages, []jobLanguage{node, python}, func(l jobLanguage) string { return l.id })
	return p, errors.Join(errs[:]...)
}

// runJobs compares the job libraries with BullMQ, with Celery and with their bare transports.
func runJobs(ctx context.Context, args []string) error {
	p, err := parseJobPlan(args)
	if err != nil {
		return err
	}
	fmt.Println(currentConditions())
	for _, language := range p.languages {
		measure := p.measureRates
		if p.memoryJobs > 0 {
			measure = p.measureMemory
		}
		report, err := measure(ctx, language)
		if err != nil {
			return fmt.Errorf("%s: %w", language.title, err)
		}
		fmt.Print(report)
	}
	return nil
}

// measureRates runs every contender once in each round, and reverses their order between rounds.
func (p *jobPlan) measureRates(ctx context.Context, language jobLanguage) (string, error) {
	table := &jobTable{language: language, figures: map[jobCell]series{}}
	order := slices.Clone(language.contenders)
	for round := range p.rounds {
		for _, c := range order {
			outcome, err := jobTrial{p, language, c, round}.run(ctx)
			if err != nil {
				return "", fmt.Errorf("%s: %w", c.title, err)
			}
			table.add(c, round, outcome)
			progress("round %d, %s, %s: %s", round+1, language.title, c.title, outcome)
		}
		slices.Reverse(order)
	}
	return table.String(), nil
}

// measureMemory runs every contender once.
func (p *jobPlan) measureMemory(ctx context.Context, language jobLanguage) (report string, err error) {
	for _, c := range language.contenders {
		progress("%s, %s: enqueueing and running %s jobs", language.title, c.title, thousands(language.jobs))
		outcome, err := jobTrial{p, language, c, 0}.run(ctx)
		if err != nil {
			return "", fmt.Errorf("%s: %w", c.title, err)
		}
		report += memoryTable(language, c, outcome)
	}
	return report, nil
}
