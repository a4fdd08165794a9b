// Package browse searches queues without changing them. A Filter selects messages, Groups
// summarizes dead letters by cause, and a Picker selects the messages for each step of a move.
//
// The package examines one fsm.MessageView at a time and keeps only what it returns. The management
// API and the leader's long moves use it, with messages from the walks and sweeps of a broker.Node.
// It has no goroutines or locks. Start reading at Filter.
package browse
