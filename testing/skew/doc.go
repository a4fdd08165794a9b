// Package skew gives a process its own wall clock. A test can make one node's clock jump to 2099
// and back without affecting the machine or any other process. This needs neither root nor changes
// to the program. The package is empty except on Linux on amd64.
//
// The command testing/skew/skewed starts the program and supervises it:
//
//	skewed CLOCKFILE PROGRAM ARG…
//
// The clock file has eight bytes, which hold the offset of the program's clock. Any process can map
// the file as a Clock and change the offset at any time. The offset outlives the process, like the
// clock of a real machine. Programs read the clock through the vDSO, a library that the kernel maps
// into every process. skewed stops the program at its exec with ptrace, and takes three steps:
//  1. It maps the clock file into the program.
//  2. It maps a wrapper of clock_gettime into the program. The wrapper adds the offset to
//     CLOCK_REALTIME, and leaves all other clocks, including the monotonic one, unchanged.
//  3. It points the symbol in the program's own copy of the vDSO to the wrapper, and detaches.
//
// Reading the clock is therefore about as fast as usual. Answering each call from another process,
// for example through a seccomp listener, would take a third of the CPU time of a chaos run. File
// times and kernel timers on the wall clock are not shifted, but TriageMQ uses neither.
//
// Start reading at Run.
package skew
