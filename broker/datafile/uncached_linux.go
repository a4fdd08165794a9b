package datafile

import "syscall"

const uncached = syscall.O_DIRECT
