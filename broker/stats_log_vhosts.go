package broker

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/logload"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

const (
	// entrySampleInterval is the time between two entries whose commands the leader counts.
	entrySampleInterval = 100 * time.Millisecond
	// attributedBusyShare is the busy share from which the leader looks for the busiest virtual
	// host, which takes a pass over all active queues.
	attributedBusyShare = 0.5
)

// VHostShare is the estimated share of a virtual host in the load on the log, from 0 to 1.
type VHostShare struct {
	VHost string
	Share float64
}

// vhostLoadSampler estimates which virtual host causes the load on the log. It divides the commit
// time by bytes. It divides the apply time by operations, which are commands and messages that
// enter a queue, because one command can fill a thousand queues.
//
// It reads only a sample of the entries, so its cost does not grow with the message rate.
type vhostLoadSampler struct {
	replica *replica

	mu         sync.Mutex // guards the following fields; taken before the replica's lock
	lastSample time.Time
	sampled    map[string]commandCount // by virtual host, in the current period
}

type commandCount struct{ commands, bytes int }

// sampleEntry counts the commands of an entry if a sample is due.
func (v *vhostLoadSampler) sampleEntry(e replicated.EntryReport) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if e.Ended.Sub(v.lastSample) < entrySampleInterval {
		return
	}
	v.lastSample = e.Ended
	if v.sampled == nil {
		v.sampled = map[string]commandCount{}
	}
	// The entry has been applied, so it has no errors.
	_, items, _ := command.OpenEntry(e.Entry)
	v.replica.view(func(s *fsm.State) {
		for item, ok, _ := items.Next(); ok; item, ok, _ = items.Next() {
			v.countCommands(s, item.Origin, item.Commands)
		}
	})
}

// countCommands counts the commands of an operator and of a closed session under the name "".
func (v *vhostLoadSampler) countCommands(s *fsm.State, origin command.Origin, commands []byte) {
	for len(commands) > 0 {
		_, ref, _, rest, err := command.DecodeHead(commands)
		if err != nil {
			return
		}
		vhost := s.SessionVHost(fsm.SessionKey{Origin: origin, Conn: ref.Conn})
		count := v.sampled[vhost]
		count.commands++
		count.bytes += len(commands) - len(rest)
		v.sampled[vhost] = count
		commands = rest
	}
}

// endPeriod returns the busiest virtual host of a period, or zero if the log was not busy.
func (v *vhostLoadSampler) endPeriod(period logload.Totals, rates *RateTable) VHostShare {
	v.mu.Lock()
	sampled := v.sampled
	v.sampled = nil
	v.mu.Unlock()
	if period.BusyShare() < attributedBusyShare {
		return VHostShare{}
	}
	enqueued := map[string]float64{}
	inChunks(v.replica, slices.Collect(maps.Keys(rates.objects)), func(s *fsm.State, serial uint64) {
		if queue, _ := s.QueueOfSerial(serial); queue.Serial != 0 {
			enqueued[queue.VHost] += rates.Of(serial).Counts[fsm.PublishCount] * period.Seconds
		}
	})
	return busiestVHost(period, sampled, enqueued)
}

// busiestVHost divides the time of a period's entries among the virtual hosts, given their commands
// in the sample and the messages that entered their queues.
func busiestVHost(period logload.Totals, sampled map[string]commandCount, enqueued map[string]float64) VHostShare {
	sampledBytes := 0
	for _, count := range sampled {
		sampledBytes += count.bytes
	}
	scale := float64(period.Bytes) / float64(max(sampledBytes, 1))
	bytes, operations := map[string]float64{}, map[string]float64{}
	maps.Copy(operations, enqueued)
	for vhost, count := range sampled {
		bytes[vhost] = float64(count.bytes)
		operations[vhost] += scale * float64(count.commands)
	}
	applyShare := period.ApplySeconds / (period.ApplySeconds + period.CommitSeconds)
	shares := map[string]float64{}
	distribute(shares, applyShare, operations)
	distribute(shares, 1-applyShare, bytes)
	delete(shares, "")

	var busiest VHostShare
	for vhost, share := range shares {
		if share > busiest.Share {
			busiest = VHostShare{VHost: vhost, Share: share}
		}
	}
	return busiest
}

// distribute adds an amount to the shares, in proportion to the weights.
func distribute(shares map[string]float64, amount float64, weights map[string]float64) {
	total := 0.0
	for _, weight := range weights {
		total += weight
	}
	for name, weight := range weights {
		if weight > 0 {
			shares[name] += amount * weight / total
		}
	}
}
