package main

import "golang.org/x/sys/unix"

// commandLine returns data in which each argument of a process ends with a zero byte.
func commandLine(pid int) ([]byte, error) { return unix.SysctlRaw("kern.procargs2", pid) }
