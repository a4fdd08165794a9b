// Package sim runs whole clusters in one process with simulated time, which covers hours of faults
// in minutes.
//
// A World has machines, and each machine runs a process. A process is a broker and its
// cluster.Group, wired as in cmd/triagemq/node, with the real Raft, gossip and state machine.
// Everything outside a process is simulated: the network (network.go, conn.go), the disk for Raft's
// log and vote (disk.go), wall clocks, and the memory usage that the broker reads. It all runs in
// one testing/synctest bubble, whose clock advances when all goroutines are blocked.
//
// A seed determines the fault schedule (faults.go), the clients' choices and all delays. It does
// not determine the order of goroutines that run at the same instant, so a failing seed may need
// several runs to fail again. The Trace of a run holds every entry that the state machines applied,
// and Replay applies them again deterministically.
//
// Clients (client_conn.go, workload.go) use broker sessions, as the AMQP and HTTP front ends do.
// They record a history in the format of testing/chaos, whose checkers analyze it. In addition, the
// driver goroutine (world.go, invariants.go) checks that:
//   - all nodes apply the same entry and have the same state at each index;
//   - the state keeps its invariants (after every entry with the build tag "invariants");
//   - no client waits too long for a response;
//   - the cluster recovers after the faults, and its queues drain.
//
// With a second site, a run can consist of planned switches with a fault at a chosen step
// (switch.go). The sites must then never both accept publishes, and no run of a schedule may repeat
// (site_checker.go).
//
// The simulation does not cover a process that is stopped with SIGSTOP, corruption of durable data,
// or full disks. Files other than the log and the vote are real, and survive every crash.
// testing/chaos covers these cases in real time.
//
// In a bubble, a goroutine may block only on a channel, a sync.Cond or a sync.WaitGroup. Simulated
// time does not advance while a goroutine waits for a mutex, so the product must not hold one while
// it waits for the network or a disk. If time stops for hungAfter, the run panics and prints all
// stacks.
//
// Start reading at Run.
package sim
