package command

import (
	"encoding/binary"
	"math"
)

// Layout says which nodes of the cluster serve clients. The state machine knows nothing else about
// sites and voters. It only stores their description for the leader.
type Layout struct {
	// Version counts the changes from 1. A Layout replaces only the one with the previous version.
	Version uint64
	// Standbys lists the server IDs of the nodes that serve no clients.
	Standbys []string
	// Draining suspends all deliveries from queues, so that consumers can finish their messages
	// before their nodes become standbys.
	Draining bool
	// Record is the leader's description of the sites.
	Record []byte
}

// AppendLayout appends an ItemLayout, which replaces the Layout in the state and closes the origins
// of the nodes that stop serving. It needs feature level 5, and at most 255 standbys.
func AppendLayout(dst []byte, l Layout) []byte {
	if len(l.Standbys) > math.MaxUint8 {
		panic("command: a layout with more than 255 standbys was encoded")
	}
	var flags uint8
	if l.Draining {
		flags = 1
	}
	item := binary.BigEndian.AppendUint64(beginItem(dst, ItemLayout), l.Version)
	item = append(item, flags, uint8(len(l.Standbys)))
	for _, node := range l.Standbys {
		item = appendShort(item, node)
	}
	item = binary.BigEndian.AppendUint32(item, uint32(len(l.Record)))
	return endItem(append(item, l.Record...), len(dst))
}

// readLayout reads a Layout whose Record aliases the entry.
func (r *fieldReader) readLayout() *Layout {
	l := &Layout{Version: r.readPositive(), Draining: r.readFlags(1) != 0}
	for count := r.readUint8(); count > 0 && r.err == nil; count-- {
		l.Standbys = append(l.Standbys, string(r.readShort()))
	}
	l.Record = r.readLong()
	return l
}
