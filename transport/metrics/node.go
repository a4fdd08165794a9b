package metrics

import (
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// summary has what one node says; the leader adds the cluster's.
func (e *Exporter) summary(s *scrape) {
	own := e.node.OwnDetails()
	e.identify(s, &own)
	resources(s, &own)
	replication(s, &own)
	certificates(s, own.Certificates)
	if !own.Running {
		return
	}
	e.node.View(func(state *fsm.State) {
		clients(s, &own, state)
		deadLetters(s, state)
		dropped(s, state)
		if own.Leader {
			common(s, state)
		}
	})
	if own.Leader {
		e.backlog(s)
	}
}

func (e *Exporter) identify(s *scrape, own *broker.NodeDetails) {
	id := e.identity()
	s.gauge("rabbitmq_identity_info", "Who tells this: dashboards join it to all else.", 1,
		"rabbitmq_node", own.Name, "rabbitmq_cluster", id.ClusterName, "rabbitmq_cluster_permanent_id", id.ClusterName, "rabbitmq_endpoint", "aggregated")
	s.gauge("rabbitmq_build_info", "Versions.", 1,
		"rabbitmq_version", id.RabbitMQ, "erlang_version", "none", "product_name", "TriageMQ", "product_version", own.Version)
	s.gauge("rabbitmq_erlang_uptime_seconds", "Time since the node's process started.", float64(own.UptimeMillis)/1000)
}

// resources are what the node has and uses of its machine.
func resources(s *scrape, own *broker.NodeDetails) {
	for _, f := range []struct {
		name, help string
		value      int64 // below 0: unknown, and left out
	}{
		{"rabbitmq_process_open_fds", "Open file descriptors.", int64(own.FDUsed)},
		{"rabbitmq_process_max_fds", "File descriptors that the process may have.", int64(own.FDTotal)},
		{"rabbitmq_process_open_tcp_sockets", "Open sockets.", int64(own.Use.Sockets)},
		{"rabbitmq_process_resident_memory_bytes", "Memory that counts towards the watermark.", own.MemUsed},
		{"rabbitmq_resident_memory_limit_bytes", "The watermark: above it publishers are held.", own.MemLimit},
		{"rabbitmq_disk_space_available_bytes", "Free space of the data folder's file system.", own.DiskFree},
		{"rabbitmq_disk_space_available_limit_bytes", "Free space below which publishers are held.", own.DiskLimit},
	} {
		if f.value >= 0 {
			s.gauge(f.name, f.help, float64(f.value))
		}
	}
	s.gauge("rabbitmq_alarms_memory_used_watermark", "1 while this node has publishers held because its memory is short.", one(own.MemAlarm))
	s.gauge("rabbitmq_alarms_free_disk_space_watermark", "1 while this node has publishers held because its disk is full.", one(own.DiskAlarm))
	s.gauge("rabbitmq_alarms_file_descriptor_limit", "1 while this node has no file descriptor left for a client.", one(own.FDTotal > 0 && own.FDUsed >= own.FDTotal))
}

// replication is where the node stands in the replicated log.
func replication(s *scrape, own *broker.NodeDetails) {
	s.gauge("triagemq_node_ready", "1 while the node serves clients.", one(own.Ready))
	s.gauge("triagemq_node_leader", "1 on the node that leads.", one(own.Leader))
	s.gauge("triagemq_node_voter", "1 on nodes that count for the majority.", one(own.Voter))
	if own.Leader {
		s.gauge("triagemq_voters", "Nodes that count for the majority.", float64(own.Voters))
		s.gauge("triagemq_voters_reachable", "Those that the leader has heard of within two seconds, itself among them.", float64(own.VotersReachable))
	}
	s.gauge("rabbitmq_raft_term", "Term of the replicated log, as this node knows it.", float64(own.Term))
	s.gauge("rabbitmq_raft_commit_index", "Last entry of the log that this node knows to be committed.", float64(own.Committed))
	s.gauge("rabbitmq_raft_last_applied", "Last entry of the log that this node has applied.", float64(own.Applied))
}

func certificates(s *scrape, all []broker.Certificate) {
	for _, c := range all {
		var first time.Time
		for _, end := range append(c.Own.Expires, c.Authorities.Expires...) {
			if first.IsZero() || end.Before(first) {
				first = end
			}
		}
		if !first.IsZero() {
			s.gauge("triagemq_certificate_expiry_timestamp_seconds", "When the first certificate ends that the node shows or trusts.", float64(first.Unix()), "protocol", c.Protocol)
		}
	}
}
