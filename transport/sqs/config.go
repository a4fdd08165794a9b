package sqs

import "github.com/hashicorp/go-hclog"

// Config configures a Server. Start from Default.
type Config struct {
	// BodyBytesMax is the memory budget for request bodies and responses in progress. The default
	// is 256 MiB.
	BodyBytesMax int
	Logger       hclog.Logger
}

// Default returns the configuration of a node with plenty of memory.
func Default() Config {
	return Config{BodyBytesMax: 256 << 20, Logger: hclog.NewNullLogger()}
}
