package amqp

import (
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// reportedCheckpoint holds what the header x-job-checkpoint of a report says.
type reportedCheckpoint struct {
	extras    command.ReportExtras // has no Checkpoint if that is too large
	sizeBytes int
	isText    bool // the header is a string or a byte array
}

// parseCheckpoint reads the encoded headers of a report.
func parseCheckpoint(headers []byte) (c reportedCheckpoint) {
	header, found := content.Find(headers, content.HeaderCheckpoint)
	if !found {
		return c
	}
	value, isText := header.Text()
	c.extras.HasCheckpoint, c.sizeBytes, c.isText = true, len(value), isText
	if isText && len(value) <= command.CheckpointBytesMax {
		c.extras.Checkpoint = string(value)
		_, c.extras.IsBinary = header.Decode().([]byte)
	}
	return c
}

// check returns the reason why a report is refused because of its checkpoint, or "".
func (c *reportedCheckpoint) check(level uint32, r *command.Reported, o command.ReportOptions) string {
	switch {
	case !c.extras.HasCheckpoint:
		return ""
	case !c.isText:
		return content.HeaderCheckpoint + " must be a string or a byte array"
	}
	return fsm.CheckCheckpoint(level, r, o, c.sizeBytes)
}

// withCheckpoint sets x-job-checkpoint, with the type that the worker gave it.
func withCheckpoint(headers content.Table, c fsm.JobCheckpoint) content.Table {
	headers = headers.Without(content.HeaderCheckpoint)
	if c.Binary {
		return headers.With(content.HeaderCheckpoint, []byte(c.Value))
	}
	return headers.With(content.HeaderCheckpoint, c.Value)
}
