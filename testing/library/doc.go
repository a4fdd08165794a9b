// Package library tests that each job library follows docs/clients/contract.md.
//
// The scenarios run against real nodes. They control a library through its driver, which is a small
// program that translates between JSON lines and calls of the library. To add a language, write its
// driver, and add a row to the table in languages_test.go. The directory godriver has the first
// driver. Scenarios with the build tag ha use three nodes.
//
// # Requests
//
// A driver gets a comma-separated list of URLs in TRIAGEMQ_AMQP, and keeps the library's defaults.
// It reads one [Request] from each line of its standard input, and handles requests concurrently.
// It writes one [Event] on each line of its standard output, and logs to its standard error. It
// exits when its input ends.
//
//	op       effect                                      event with the request's ref
//	enqueue  enqueues a job                              reply, with outcome, id and error
//	cancel   cancels the job id in queue                 reply, with outcome and error
//	wait     waits for the end of the job id in queue    reply, with outcome, state and result
//	work     runs the jobs named in types, from queue    stopped, with an error if the worker failed
//	release  lets the waiting handler of job id go on    none
//
// A worker runs until it fails or gets SIGTERM. After its event, the driver may exit.
//
// # Jobs
//
// Every event of a handler has the job's id. Each handler first writes the event started, with the
// attempt. To wait at a place, it prepares for a release, writes the event waiting with the place
// in at, and blocks until the release.
//
//	name   arguments  behavior
//	echo   value      Returns value as its result.
//	fail   message    Throws an exception or panics, with the message.
//	hold   none       Waits at "hold". If it learns that it is canceled, it writes canceled.
//	steps  items      Runs the steps first, loop and last.
//
// The steps first and last wait at their names. The step loop has an integer cursor that starts at
// 0. While the cursor is less than items, it waits at "loop N", where N is the cursor, and then
// saves N+1.
package library
