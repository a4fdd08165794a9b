package client

import (
	"context"
	"fmt"
)

// JobQueue says which options of a job have an effect in a queue.
type JobQueue struct {
	// KeyHeader is the header that holds the key of a job, or empty if no header does.
	KeyHeader     string `json:"key_header"`
	PriorityMax   uint8  `json:"priority_max"`
	DeliveryLimit int    `json:"delivery_limit"` // -1 means no limit
	Ordered       bool   `json:"ordered"`        // the queue has ordered keys
	Records       bool   `json:"records"`        // the queue keeps job records
}

// JobQueue returns the effective settings of a queue. It needs any permission on the queue. If the
// connection is lost, it asks another node, until ctx is done.
func (c *Client) JobQueue(ctx context.Context, name string) (JobQueue, error) {
	var settings JobQueue
	err := checkNames(name)
	if err == nil {
		err = c.ask(ctx, &question{exchange: "triagemq.queue", subject: "reading a queue's settings", queue: name}, &settings)
	}
	if err != nil {
		return JobQueue{}, fmt.Errorf("client: reading the settings of queue %q: %w", name, err)
	}
	return settings, nil
}
