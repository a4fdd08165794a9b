package harness

import (
	"errors"
	"fmt"
	"time"
)

// Latency describes a packet delay between Least and Least + Jitter. Packets are never reordered,
// because TCP would treat that as a loss.
type Latency struct{ Least, Jitter time.Duration }

// hostQueue is the netfilter queue for all packets to a host.
const hostQueue = 1

// queueRule sends packets to a netfilter queue that a packetDelayer reads. Packets pass unchanged
// while there is no reader.
func queueRule(queue uint8) Rule {
	return Rule(fmt.Sprintf("-j NFQUEUE --queue-num %d --queue-bypass", queue))
}

// Delay delays all packets to host k, including those of clients, until Undelay is called. Hosts
// are numbered from 0. It has the same requirements as Filter. The program must also call
// RunIfDelayer at startup.
func (w *Network) Delay(k int, latency Latency) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.delays[k] != nil {
		return fmt.Errorf("packets to host %d are delayed already", k)
	}
	d, err := startDelayer(w.namespace(k), hostQueue, latency)
	if err != nil {
		return err
	}
	if err := w.Filter(k, queueRule(hostQueue)); err != nil {
		return errors.Join(err, d.close())
	}
	w.delays[k] = d
	return nil
}

// Undelay ends a Delay.
func (w *Network) Undelay(k int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	d := w.delays[k]
	if d == nil {
		return nil
	}
	delete(w.delays, k)
	err := w.Unfilter(k, queueRule(hostQueue))
	return errors.Join(err, d.close())
}
