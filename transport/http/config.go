package http

import (
	nethttp "net/http"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
)

// Config configures a Server. Start from Default.
type Config struct {
	// MessageBytesMax is the largest message body that can be published, as for AMQP clients. The
	// default is 16 MiB.
	MessageBytesMax int
	// BodyBytesMax is the memory budget for request bodies and responses in progress. The other
	// limits scale with it. The default is 256 MiB.
	BodyBytesMax int
	// Profiles enables /debug/pprof for administrators.
	Profiles bool
	// Collectors provide further metrics for /metrics, such as those of the SQS port.
	Collectors []prometheus.Collector
	// Topics provides the ARNs of SNS topics, and publishes to them. It may be nil.
	Topics Topics
	// Manual serves the paths below /docs. It may be nil.
	Manual nethttp.Handler
	// TraceURL makes the links to the traces of jobs. It may be empty.
	TraceURL TraceURL
	Logger   hclog.Logger

	// RepairMode refuses the requests that publish or consume messages.
	RepairMode bool
}

// Default returns the configuration of a node with plenty of memory.
func Default() Config {
	return Config{MessageBytesMax: 16 << 20, BodyBytesMax: 256 << 20, Logger: hclog.NewNullLogger()}
}
