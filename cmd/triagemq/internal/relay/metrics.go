package relay

import (
	"context"
	"database/sql"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/triagemq/triagemq/client/outbox"
)

// collector reads the table and the relay's counters for each scrape.
type collector struct {
	service *Service
	db      *sql.DB

	mu sync.Mutex // guards oldestAt
	// oldestAt is when the oldest row was inserted, or when the table was last seen empty. While
	// the database cannot be read, rows may have been waiting since then.
	oldestAt time.Time
}

func (s *Service) metrics(db *sql.DB) *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(&collector{service: s, db: db, oldestAt: time.Now()})
	return registry
}

// Describe implements prometheus.Collector. It describes nothing, so that it needs no database.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *collector) Collect(metrics chan<- prometheus.Metric) {
	labels := prometheus.Labels{"table": c.service.Table.Name}
	add := func(kind prometheus.ValueType, name string, value float64, help string) {
		metrics <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), kind, value)
	}
	var stats outbox.Stats
	if relay := c.service.started.Load(); relay != nil {
		stats = relay.Stats()
	}
	age, isRead := c.oldestAge()
	number := map[bool]float64{true: 1}
	add(prometheus.GaugeValue, "triagemq_outbox_oldest_row_age_seconds", age.Seconds(),
		"Age of the oldest row, or 0 if the table is empty. It keeps growing while the table cannot be read.")
	add(prometheus.GaugeValue, "triagemq_outbox_database_up", number[isRead], "1 if the table could be read.")
	add(prometheus.GaugeValue, "triagemq_outbox_cluster_up", number[c.service.reachesCluster(context.Background())],
		"1 if the relay has started and a node responds.")
	add(prometheus.CounterValue, "triagemq_outbox_published_total", float64(stats.Published), "Rows that the cluster has confirmed.")
	add(prometheus.CounterValue, "triagemq_outbox_refusals_total", float64(stats.Refusals), "Tries that left a row refused or failed.")
	add(prometheus.CounterValue, "triagemq_outbox_errors_total", float64(stats.Errors), "Times that the database or the cluster could not be used.")
}

func (c *collector) oldestAge() (age time.Duration, isRead bool) {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	age, err := c.service.Table.OldestAge(ctx, c.db)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		return time.Since(c.oldestAt), false
	}
	c.oldestAt = time.Now().Add(-age)
	return age, true
}
