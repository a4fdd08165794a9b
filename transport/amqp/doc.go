// Package amqp implements the AMQP 0-9-1 server, with RabbitMQ's extensions.
//
// The server translates frames into commands for a broker session, and translates the session's
// effects (confirms, deliveries and replies) back into frames. It decides only what needs no
// replicated state, such as frame order, size limits and generated names. Every other result,
// including errors, comes from the state machine as an effect.
//
// # Where to start reading
//
// Server (server.go) accepts sockets, and connection.serve (connection.go) runs each one. A message
// takes these paths:
//
//   - Publish: connection.readLoop (reader.go) decodes frames. channel.handlePublish, handleHeader
//     and handleBody (publish.go) encode a command, and connection.submit passes it to the broker.
//   - Publisher confirm: after the log entry has committed, this node applies it and calls
//     connection.Effect (effect.go). channel.confirmPublish collects the confirm, and
//     channel.sendAcks encodes the basic.ack (both in confirm.go).
//   - Delivery: connection.Effect calls channel.sendDelivery (deliver.go).
//   - Consumer ack: channel.handleAck (basic.go) encodes a command.
//   - Delivery from a stream: streamFeed.step (stream_feed.go) reads the node's files. See
//     stream_consumer.go for an overview.
//
// In every case, connection.writeLoop (writer.go) writes the encoded frames to the socket.
//
// # Goroutines
//
// A Server has one accept goroutine per listener. Each connection has a reader goroutine, which
// owns the session and submits commands, and a writer goroutine. Each active stream consumer has a
// goroutine too, as does each request for a job's status (question.go). Server.Close waits for all
// of them. Effects arrive on the broker's apply goroutine, which encodes them directly into the
// connection's output buffer.
//
//	socket ──▶ reader ──Submit──▶ log ··· apply ──Effect──▶ output buffer ──▶ writer ──▶ socket
//	             ▲                                               │              │
//	             └── wakeReader: buffer drained, credit due, end ┴──────────────┘
//
// # Locks
//
// connection.mu guards the state that the reader, the writer and the apply goroutine share: the
// output buffer, channel states, pending replies and credit windows. It is held only for encoding
// and bookkeeping, never during I/O or a call that submits to or waits for the session.
//
// # Backpressure
//
// The reader stops reading while the session has no room for commands, while an alarm or the
// publish rate (publish_rate.go) blocks a publish, while the output buffer exceeds
// Config.OutputBytesMax, and while a basic.get is in flight. Deliveries are bounded by each
// consumer's credit window (consumer.go), which is refilled as the socket drains. Stream consumers
// instead wait while the output buffer is half full.
package amqp
