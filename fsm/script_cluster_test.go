package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// scriptCluster runs the entries of a script on a replicaSet that has replicas for each origin.
type scriptCluster struct {
	*replicaSet
	t         *testing.T
	at        string // file:line, for failures
	index     uint64
	nowMillis int64
	origins   []command.Origin
	lastSeq   map[command.Origin]uint64
	// Current incarnation of each channel number, which changes when it is reopened.
	incarnations map[channelOf]uint32
	// Last incarnation that each connection assigned, keyed by channel 0.
	lastOf    map[channelOf]uint32
	lastEntry []byte
	limits    limits
	scriptRun scriptRun
	digests   scriptDigests
	leases    scriptLeases
	segments  scriptSegments
}

// channelOf identifies a channel number of a connection.
type channelOf struct {
	origin  command.Origin
	conn    uint32
	channel uint16
}

const scriptStartMillis = 1_000_000

func newScriptCluster(t *testing.T, origins []command.Origin, run scriptRun) *scriptCluster {
	c := &scriptCluster{
		t: t, nowMillis: scriptStartMillis, origins: origins, scriptRun: run,
		leases: scriptLeases{}, segments: scriptSegments{},
		lastSeq: map[command.Origin]uint64{}, incarnations: map[channelOf]uint32{}, lastOf: map[channelOf]uint32{}, limits: defaultLimits(),
	}
	c.replicaSet = newReplicaSet(c, origins[0], allStyles...)
	for _, o := range origins[1:] {
		c.add(o, stylePlain, styleRestored)
	}
	return c
}

// Fatalf implements fataler. It names the line of the script.
func (c *scriptCluster) Fatalf(format string, args ...any) {
	c.t.Helper()
	c.t.Fatalf("%s: %s", c.at, fmt.Sprintf(format, args...))
}

// apply applies an entry to all replicas and returns the effects. They are grouped by origin, in
// the order in which the origins were opened. A second entry with a Mark follows, which makes every
// replica compute its digest.
func (c *scriptCluster) apply(entry []byte) string {
	var output strings.Builder
	c.index++
	c.segments.attach(c.first())
	c.applyEverywhere(c.index, entry)
	c.digests.record(c.first())
	for _, o := range c.origins {
		for _, e := range c.firstOf(o).effects {
			c.leases.record(&e)
			if e.Kind != BatchApplied { // the replica set compares this effect with the state
				output.WriteString(originName(o) + ": " + describeEffect(&e) + "\n")
			}
		}
	}
	c.index++
	c.applyEverywhere(c.index, command.AppendEntry(nil, c.nowMillis, [][]byte{command.AppendMark(nil)}))
	c.compare()
	c.disturb()
	return output.String()
}

// originName formats an origin. It omits the boot (the incarnation number of the node's process) if
// that is 1.
func originName(o command.Origin) string {
	if o.Boot == 1 {
		return o.Node
	}
	return fmt.Sprintf("%s/%d", o.Node, o.Boot)
}
