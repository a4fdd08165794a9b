package http

import (
	"path"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// getStatus reports on the scheduled backups. It asks all nodes, because the status is not
// replicated.
func (h *backupHandlers) getStatus(r *request) (response, error) {
	return r.respondObject(objectOf(backupsOf(h.nodes.nodeDetails(r.ctx()))))
}

func backupsOf(nodes []broker.NodeDetails) schema.Backups {
	status := schema.Backups{Schedules: []schema.BackupSchedule{}, NodesWithout: []string{}, NodesDown: []string{}}
	for _, s := range broker.BackupSchedules(nodes) {
		status.Schedules = append(status.Schedules, backupScheduleOf(&s))
	}
	status.Configured = len(status.Schedules) > 0
	for _, n := range nodes {
		switch {
		case !n.Running:
			status.NodesDown = append(status.NodesDown, n.Name)
		case n.Backups == nil:
			status.NodesWithout = append(status.NodesWithout, n.Name)
		}
	}
	return status
}

func backupScheduleOf(s *broker.BackupSchedule) schema.BackupSchedule {
	out := schema.BackupSchedule{
		Destination: s.To, EverySeconds: int64(s.Every / time.Second), Keep: s.Keep, Encrypted: s.Recipients != "",
		Nodes: s.Nodes, Running: s.Running, NextAt: s.Due().UTC(),
	}
	if last := s.Last; !last.Started.IsZero() {
		out.LastSuccess = &schema.BackupSuccess{
			Name: path.Base(last.URL), URL: last.URL, StartedAt: last.Started.UTC(), SizeBytes: last.SizeBytes,
			DurationMillis: last.Duration.Milliseconds(), CleanupError: last.CleanupError,
		}
	}
	if failure := s.Failure; failure.Count > 0 {
		out.LastFailure = &schema.BackupFailure{
			At: failure.Latest.UTC(), Node: s.FailedNode, Error: failure.Error,
			Attempts: failure.Count, Since: failure.First.UTC(),
		}
	}
	return out
}
