package broker

import (
	"math"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// This file decides the state of a quota, which the API, the metrics and the findings show.

// QuotaState says how close a virtual host is to a quota. A higher value is more severe.
type QuotaState uint8

// The states of a quota.
const (
	QuotaOK      QuotaState = iota // also the state of a quota that is not set
	QuotaWarning                   // at least QuotaWarningPercent is used
	QuotaReached                   // the quota holds back publishers, or refuses new objects
)

// String returns the name of the state in the management API.
func (s QuotaState) String() string { return [...]string{"ok", "warning", "reached"}[s] }

const (
	// QuotaWarningPercent is the usage from which a quota has the state QuotaWarning.
	QuotaWarningPercent = 80
	// rateReachedPercent is below 100, because the rate of throttled publishers varies around the
	// quota.
	rateReachedPercent = 95
	// metadataMarginBytes is room for any ordinary object. Objects are refused one at a time, so
	// the last bytes of max-metadata-bytes usually stay unused.
	metadataMarginBytes = 64 << 10
)

// QuotaUse compares what a virtual host uses with one of its quotas.
type QuotaUse struct {
	Name  string // such as "max-bytes"
	Used  int64
	Limit int64 // negative if the quota is not set
	State QuotaState
}

// Percent returns the used part of a quota that is set, rounded down. It exceeds 100 if the quota
// was lowered, and is 100 for a quota of 0.
func (u QuotaUse) Percent() int64 {
	if u.Limit == 0 {
		return 100
	}
	return int64(100 * float64(u.Used) / float64(u.Limit))
}

// VHostUsage describes what a virtual host uses of its quotas.
type VHostUsage struct {
	VHost                        string
	Bytes, Messages, PublishRate QuotaUse
	Postponed                    int    // messages that wait for room at their destination
	Refused                      uint64 // refusals by a storage quota since this node started
	// JobRecords count toward max-bytes too, but they make room for messages. They are therefore
	// not part of Bytes, and do not affect its state.
	JobRecords JobRecordUse

	Metadata   QuotaUse
	Categories fsm.MetadataUsage // the parts of Metadata.Used

	LockedMillis int64 // when the virtual host was locked, or 0 if it is not
}

// JobRecordUse describes the space that the job records of a virtual host take. The fields are
// those of fsm.JobRecordsView.
type JobRecordUse struct {
	Bytes, LimitBytes      int64
	AgeMillis, SinceMillis int64
	Skipped                uint64
	SkippedMillis          int64
	Shortened              bool
}

func jobRecordUse(s *fsm.State, vhost string) JobRecordUse {
	v, _ := s.JobRecords(vhost)
	return JobRecordUse{
		Bytes: v.Stream.Bytes, LimitBytes: v.LimitBytes, AgeMillis: v.AgeMillis, SinceMillis: v.SinceMillis(),
		Skipped: v.Skipped, SkippedMillis: v.SkippedMillis, Shortened: v.Shortened,
	}
}

// TotalBytes returns the size of the messages and the job records together.
func (u *VHostUsage) TotalBytes() int64 { return u.Bytes.Used + u.JobRecords.Bytes }

// Quotas returns all quotas in the order in which they are shown.
func (u *VHostUsage) Quotas() [4]QuotaUse {
	return [...]QuotaUse{u.Bytes, u.Messages, u.PublishRate, u.Metadata}
}

// State returns the most severe state of all quotas.
func (u *VHostUsage) State() QuotaState {
	return max(u.Bytes.State, u.Messages.State, u.PublishRate.State, u.Metadata.State)
}

// Usage returns the usage of a virtual host, in time proportional to its queues and exchanges.
func (n *Node) Usage(vhost string) (usage VHostUsage, exists bool) {
	var view fsm.QuotaView
	var serial uint64
	var records JobRecordUse
	n.View(func(s *fsm.State) {
		view, exists = s.Quota(vhost)
		serial = s.VHostSerial(vhost)
		records = jobRecordUse(s, vhost)
	})
	return usageOf(&view, records, n.Rates().Of(serial).Counts[fsm.PublishCount]), exists
}

// QuotaUsage returns the usage of all virtual hosts. It leaves Postponed at 0, so that its time
// does not depend on the number of queues.
func (n *Node) QuotaUsage() (all []VHostUsage) {
	var names []string
	n.View(func(s *fsm.State) { names = s.VHostNames() })
	rates := n.Rates()
	inChunks(n.replica, names, func(s *fsm.State, name string) {
		view, exists := s.QuotaUsage(name)
		if exists {
			published := rates.Of(s.VHostSerial(name)).Counts[fsm.PublishCount]
			all = append(all, usageOf(&view, jobRecordUse(s, name), published))
		}
	})
	return all
}

func usageOf(q *fsm.QuotaView, records JobRecordUse, publishedPerSecond float64) VHostUsage {
	rate := int64(math.Round(publishedPerSecond))
	u := VHostUsage{
		VHost:       q.VHost,
		Bytes:       QuotaUse{Name: command.QuotaBytes, Used: q.Used.Bytes, Limit: q.Limits.Bytes},
		Messages:    QuotaUse{Name: command.QuotaMessages, Used: q.Used.Messages, Limit: q.Limits.Messages},
		PublishRate: QuotaUse{Name: command.QuotaPublishRate, Used: rate, Limit: q.Limits.PublishRate},
		Metadata:    QuotaUse{Name: command.QuotaMetadataBytes, Used: q.Metadata.Total(), Limit: q.Limits.MetadataBytes},
		Categories:  q.Metadata,
		Postponed:   q.Postponed,
		Refused:     q.Refused,
		JobRecords:  records,

		LockedMillis: q.LockedMillis,
	}
	// Publishes are refused before the last byte is used, as soon as a message no longer fits.
	averageBytes := max(u.Bytes.Used/max(u.Messages.Used, 1), 1)
	u.Bytes.assess(u.Bytes.Limit-u.Bytes.Used < averageBytes)
	u.Messages.assess(u.Messages.Used >= u.Messages.Limit)
	u.PublishRate.assess(u.PublishRate.Percent() >= rateReachedPercent)
	lacksRoom := u.Metadata.Limit-u.Metadata.Used < metadataMarginBytes
	u.Metadata.assess(lacksRoom && u.Metadata.Percent() >= QuotaWarningPercent)
	return u
}

func (u *QuotaUse) assess(reached bool) {
	switch {
	case u.Limit < 0:
		u.State = QuotaOK
	case reached:
		u.State = QuotaReached
	case u.Percent() >= QuotaWarningPercent:
		u.State = QuotaWarning
	}
}
