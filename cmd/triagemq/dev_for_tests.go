package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
)

// This file implements --for-tests, with which the fixtures of the job libraries start a cluster.

// The ports come from blocks above the range from which Linux takes the ports of outgoing
// connections. A command reserves a block by listening on its first port, so two commands that
// start at the same time cannot choose the same ports.
const (
	testPortsFirst     = 61000
	testPortsPerBlock  = 1 + 4*9
	testPortBlockCount = (65536 - testPortsFirst) / testPortsPerBlock
)

// checkForTests refuses the flags that contradict --for-tests.
func checkForTests(given map[string]bool) error {
	for _, name := range []string{"data-dir", "standby", "amqp-port", "http-port", "peer-port", "gossip-port"} {
		if given[name] {
			return fmt.Errorf("--for-tests cannot be combined with --%s", name)
		}
	}
	return nil
}

// reservePorts sets the ports of f to free ones, which are reserved until the listener is closed.
func (f *devFlags) reservePorts() (net.Listener, error) {
	for _, block := range rand.Perm(testPortBlockCount) {
		first := testPortsFirst + block*testPortsPerBlock
		reservation, err := net.Listen("tcp", loopback(first))
		if err != nil {
			continue
		}
		if arePortsFree(first+1, 4*f.nodes) {
			f.amqpPort, f.httpPort, f.peerPort, f.gossipPort = first+1, first+1+f.nodes, first+1+2*f.nodes, first+1+3*f.nodes
			return reservation, nil
		}
		reservation.Close()
	}
	return nil, errors.New("--for-tests: there are no free ports from 61000 on")
}

func arePortsFree(first, count int) bool {
	for port := first; port < first+count; port++ {
		l, err := net.Listen("tcp", loopback(port))
		if err != nil {
			return false
		}
		l.Close()
	}
	return true
}

// serveTests prints the addresses of the cluster as one line of JSON. It returns when the input
// ends, which also happens if the test process is killed, or when interrupted is closed.
func (c *devCluster) serveTests(input io.Reader, output io.Writer, interrupted <-chan struct{}) error {
	addresses := struct {
		AMQP    []string `json:"amqp"`
		HTTP    []string `json:"http"`
		DataDir string   `json:"data_dir"`
	}{DataDir: c.Dir}
	for _, n := range c.Nodes {
		addresses.AMQP = append(addresses.AMQP, "amqp://guest:guest@"+n.AMQP+"/")
		addresses.HTTP = append(addresses.HTTP, "http://"+n.HTTP)
	}
	if err := json.NewEncoder(output).Encode(addresses); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() { // After an interrupt, it ends with the process.
		defer close(ended)
		_, _ = io.Copy(io.Discard, input)
	}()
	select {
	case <-ended:
	case <-interrupted:
	}
	return nil
}
