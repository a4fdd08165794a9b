package workload

import (
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// pendingReports lists a worker's unconfirmed progress reports, in the order of their confirms.
type pendingReports []pendingReport

type pendingReport struct {
	process *history.Process
	job     job
}

// add returns the process that records a new report about a job.
func (list *pendingReports) add(c *consumer, j job) *history.Process {
	p := c.takeProcess()
	*list = append(*list, pendingReport{p, j})
	return p
}

// complete records the outcome of the oldest report, and returns its job.
func (list *pendingReports) complete(c *consumer, confirm amqp.Confirmation) job {
	r := (*list)[0]
	*list = (*list)[1:]
	if confirm.Ack {
		r.process.End(history.OK, nil)
	} else {
		r.process.End(history.Fail, errNacked)
	}
	c.idle = append(c.idle, r.process)
	return r.job
}

// abandon records the open reports and settlements of a connection as indeterminate.
func (list *pendingReports) abandon(c *consumer, cause error) {
	for _, r := range *list {
		r.process.End(history.Info, cause)
		c.idle = append(c.idle, r.process)
	}
	*list = nil
	c.completeSettlements(history.Info, cause)
}
