package broker

import (
	"context"
	"sync"
)

// askEach asks several nodes a question at once and returns the answers that arrive within
// statusBound, by node. own gives this node's answer, and decode reads those of the others.
func askEach[T any](ctx context.Context, n *Node, nodes []string, question string, own func() T, decode func([]byte) (T, error)) map[string]T {
	answers := map[string]T{}
	if !n.isAttached() {
		return answers
	}
	ctx, cancel := context.WithTimeout(ctx, statusBound)
	defer cancel()
	ask := func(node string) (answer T, err error) {
		if node == n.self {
			return own(), nil
		}
		b, err := n.log.Call(ctx, node, []byte(question))
		if err != nil {
			return answer, err
		}
		return decode(b)
	}
	var mu sync.Mutex // guards answers
	var calls sync.WaitGroup
	for _, node := range nodes {
		calls.Go(func() {
			if answer, err := ask(node); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[node] = answer
			}
		})
	}
	calls.Wait()
	return answers
}
