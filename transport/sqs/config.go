package sqs

import "github.com/hashicorp/go-hclog"

// Config configures a Server. Start from Default.
type Config struct {
	// BodyBytesMax is the memory budget for request bodies and responses in progress. The default
	// is 256 MiB.
	BodyBytesMax int
	// Ready reports whether the node has finished starting. Until then, a request waits for a few
	// seconds, and then gets an error that SDKs retry.
	Ready  func() bool
	Logger hclog.Logger
}

// Default returns the configuration of a node with plenty of memory.
func Default() Config {
	return Config{BodyBytesMax: 256 << 20, Ready: func() bool { return true }, Logger: hclog.NewNullLogger()}
}
