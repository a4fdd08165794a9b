package ports

import (
	"net"
	"testing"
)

// TestTake reserves so many ports that random choice alone would produce a duplicate.
func TestTake(t *testing.T) {
	seen := map[int]bool{}
	for range 20 {
		l, err := Take(40)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		for _, p := range l.Ports {
			if seen[p] {
				t.Errorf("Take() returned port %d twice", p)
			}
			seen[p] = true
		}
		server, err := net.Listen("tcp", address(l.Ports[0]))
		if err != nil {
			t.Fatal(err)
		}
		server.Close()
	}
}

func TestExcludedPorts(t *testing.T) {
	for port, want := range map[int]bool{10080: true, 15671: false, 15672: true, 15689: true, 15690: false} {
		if got := isExcluded(port); got != want {
			t.Errorf("isExcluded(%d) = %v, want %v", port, got, want)
		}
	}
}
