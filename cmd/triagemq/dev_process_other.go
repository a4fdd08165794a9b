//go:build !darwin

package main

import (
	"fmt"
	"os"
)

// commandLine returns data in which each argument of a process ends with a zero byte.
func commandLine(pid int) ([]byte, error) { return os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) }
