package main

import (
	"bytes"
	"net"
	"strings"
	"testing"
)

func TestReservedPortsAreFreeAndNotShared(t *testing.T) {
	owners := map[int]int{}
	for owner := range 20 {
		f := devFlags{nodes: 3}
		reservation, err := f.reservePorts()
		if err != nil {
			t.Fatal(err)
		}
		defer reservation.Close()
		if err := f.checkPorts(); err != nil {
			t.Fatal(err)
		}
		if other, taken := owners[f.amqpPort]; taken {
			t.Fatalf("clusters %d and %d have the same port", other, owner)
		}
		owners[f.amqpPort] = owner
	}
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	if arePortsFree(busy.Addr().(*net.TCPAddr).Port, 1) {
		t.Error("a port that is in use counts as free")
	}
}

func TestServeTestsEndsWithItsInput(t *testing.T) {
	c := devCluster{Dir: "data", Nodes: []devNode{{AMQP: "127.0.0.1:1", HTTP: "127.0.0.1:2"}}}
	var out bytes.Buffer
	if err := c.serveTests(strings.NewReader("ignored"), &out, nil); err != nil {
		t.Fatal(err)
	}
	const want = `{"amqp":["amqp://guest:guest@127.0.0.1:1/"],"http":["http://127.0.0.1:2"],"data_dir":"data"}` + "\n"
	if out.String() != want {
		t.Errorf("the output is %q, want %q", &out, want)
	}
}
