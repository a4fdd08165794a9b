package fsm

import (
	"sync"
	"testing"
)

func TestConcurrentViews(t *testing.T) {
	var all sync.WaitGroup
	all.Go(func() {})
	go all.Wait()
}

func TestViews(t *testing.T) {
	var all sync.WaitGroup
	all.Go(func() {}) // want "TestConcurrent"
}

func helper() {
	go helper() // want "TestConcurrent"
}
