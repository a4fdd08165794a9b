// Package monitoring tests the scrape configuration, alert rules and dashboard in
// docs/operations/monitoring against a real Prometheus and a real cluster. It also generates
// docs/reference/metrics.md from the scrapes of a real cluster, which needs no Prometheus.
package monitoring
