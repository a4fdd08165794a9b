// Package job defines what identifies a job, and the events from which the record of a job is put
// together. It is as pure as package fsm.
//
// The state machine appends an [Event] to a stream of the virtual host whenever an attempt ends or
// a job leaves its queue. It keeps nothing about a job's past in memory. A search reads the events
// back and joins those that have the same queue and place (see package broker/jobs).
//
// An event is the body of a stream message, and has this layout:
//
//	event  version u8 | kind u8 | outcome u8 | flags u8 | trace | number × 9 | text × 15 | body
//	trace  nothing in version 1, and the 16 bytes of a trace ID in version 2
//	text   0, if it equals the text before it, or else its length + 1 | bytes
//
// Numbers and lengths are unsigned varints. Event.numbers and Event.texts list the fields in order.
//
// Start reading at event.go.
package job
