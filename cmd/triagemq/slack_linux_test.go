package main

import (
	"sync"
	"syscall"
	"testing"
)

func TestOnThreadsTakesDifferentOnes(t *testing.T) {
	var mu sync.Mutex
	threads := map[int]bool{}
	onThreads(spareThreads, func() {
		mu.Lock()
		defer mu.Unlock()
		threads[syscall.Gettid()] = true
	})
	if len(threads) != spareThreads {
		t.Errorf("%d threads, want %d", len(threads), spareThreads)
	}
}
