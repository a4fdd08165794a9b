package command

import "encoding/binary"

// Resources describes the memory and the disk space of the whole cluster, as the leader sees them.
// It is in the log so that every replica holds back the same work.
type Resources struct {
	MemoryAlarm, DiskAlarm bool // raised on at least one node

	// StreamCeilingBytes is how many bytes the cluster can have appended to streams, counting from
	// the start of feature level 5, before the fullest disk has only a safety margin left. It
	// covers the time that an alarm needs to reach the log. 0 means that no ceiling is known.
	StreamCeilingBytes uint64
}

// Alarm reports whether any alarm is raised.
func (r Resources) Alarm() bool { return r.MemoryAlarm || r.DiskAlarm }

const (
	resourceMemoryAlarm = 1 << iota
	resourceDiskAlarm
)

// AppendResources appends an ItemResources, which replaces the Resources in the state. It needs
// feature level 5.
func AppendResources(dst []byte, r Resources) []byte {
	var flags uint8
	if r.MemoryAlarm {
		flags |= resourceMemoryAlarm
	}
	if r.DiskAlarm {
		flags |= resourceDiskAlarm
	}
	item := append(beginItem(dst, ItemResources), flags)
	return endItem(binary.BigEndian.AppendUint64(item, r.StreamCeilingBytes), len(dst))
}

func (r *fieldReader) readResources() Resources {
	flags := r.readFlags(2)
	return Resources{
		MemoryAlarm:        flags&resourceMemoryAlarm != 0,
		DiskAlarm:          flags&resourceDiskAlarm != 0,
		StreamCeilingBytes: r.readUint64(),
	}
}
