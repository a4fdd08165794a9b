package http

import (
	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// memoryParts breaks down a node's memory, under the closest of RabbitMQ's category names.
func memoryParts(m *broker.MemoryUse) []struct {
	name  string
	bytes int64
} {
	return []struct {
		name  string
		bytes int64
	}{
		{"binary", m.Bodies}, {"other_proc", m.Objects}, {"connection_other", m.Stacks}, {"other_system", m.Runtime}, {"code", m.Program}, {"allocated_unused", m.Free},
		// These categories do not apply to a Go program, but rabbitmqadmin requires them.
		{"connection_readers", 0}, {"connection_writers", 0}, {"connection_channels", 0}, {"queue_procs", 0}, {"quorum_queue_procs", 0}, {"stream_queue_procs", 0},
		{"stream_queue_replica_reader_procs", 0}, {"stream_queue_coordinator_procs", 0}, {"plugins", 0}, {"metadata_store", 0}, {"metrics", 0}, {"mgmt_db", 0}, {"mnesia", 0},
		{"quorum_ets", 0}, {"metadata_store_ets", 0}, {"other_ets", 0}, {"msg_index", 0}, {"atom", 0}, {"reserved_unallocated", 0},
	}
}

func (h *nodeHandlers) getNodeMemory(r *request) (response, error) {
	n, err := h.findNode(r)
	if err != nil {
		return response{}, err
	}
	m := &n.Use.Memory
	if m.Resident == 0 { // The node did not respond.
		return r.respondObject(objectOf(schema.NodeMemory{Memory: "not_available"}))
	}
	o := object{}
	for _, part := range memoryParts(m) {
		o = append(o, field{part.name, part.bytes})
	}
	total := object{{"erlang", m.Resident - m.Program - m.Free}, {"rss", m.Resident}, {"allocated", m.Resident - m.Program}}
	return r.respondObject(objectOf(schema.NodeMemory{Memory: append(o, field{"strategy", "rss"}, field{"total", total})}))
}

// getNodeMemoryRelative is like getNodeMemory, but reports percentages.
func (h *nodeHandlers) getNodeMemoryRelative(r *request) (response, error) {
	n, err := h.findNode(r)
	if err != nil {
		return response{}, err
	}
	m := &n.Use.Memory
	if m.Resident == 0 {
		return r.respondObject(objectOf(schema.NodeMemory{Memory: "not_available"}))
	}
	o := object{{"total", 100}}
	for _, part := range memoryParts(m) {
		o = append(o, field{part.name, (part.bytes*100 + m.Resident/2) / m.Resident})
	}
	return r.respondObject(objectOf(schema.NodeMemory{Memory: o}))
}
