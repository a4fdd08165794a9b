package fsm

import "github.com/triagemq/triagemq/fsm/internal/kernel"

// MetadataUsage is the estimated memory of everything in a virtual host that is not a message, in
// bytes for each MetadataCategory.
type MetadataUsage = kernel.MetadataUsage

// MetadataCategory is a part of the metadata, such as the bindings. Its String method names it.
type MetadataCategory = kernel.Category

// QuotaView describes the quotas of a virtual host and how much of them it uses.
type QuotaView struct {
	VHost  string
	Limits Quotas
	Used   Usage
	// Metadata is what counts toward Limits.MetadataBytes.
	Metadata MetadataUsage
	// JobRecordBytes counts toward the quota too, but is not part of Used, because job records make
	// room for messages.
	JobRecordBytes int64
	// Refused counts the publishes, transactions and sends that exceeded the quota for bytes or
	// messages, since this replica was created or restored.
	Refused uint64
	// Postponed counts the dead letters and due messages that wait for room or for an alarm to end.
	Postponed int
	// LockedMillis is when the virtual host was locked, or 0 if it is not.
	LockedMillis int64
}

// Quota returns the quotas and the usage of a virtual host, in time proportional to its number of
// queues and exchanges.
func (s *State) Quota(vhost string) (QuotaView, bool) {
	v := s.vhosts[vhost]
	if v == nil {
		return QuotaView{}, false
	}
	return v.viewQuota(), true
}

// QuotaUsage is like Quota, but takes constant time because it leaves Postponed at 0.
func (s *State) QuotaUsage(vhost string) (QuotaView, bool) {
	v := s.vhosts[vhost]
	if v == nil {
		return QuotaView{}, false
	}
	return v.viewUsage(), true
}

// QuotaLimits returns the quotas of a virtual host in constant time. If vhost is "", it returns the
// quotas with which new virtual hosts start.
func (s *State) QuotaLimits(vhost string) (Quotas, bool) {
	if vhost == "" {
		return s.defaultQuotas, true
	}
	v := s.vhosts[vhost]
	if v == nil {
		return Quotas{}, false
	}
	return v.quotas, true
}

func (v *vhost) viewUsage() QuotaView {
	return QuotaView{
		VHost: v.name, Limits: v.quotas, Used: v.usage, Metadata: v.meter.Usage,
		JobRecordBytes: v.jobRecordBytes(), Refused: v.quotaRefusals, LockedMillis: v.lockedMillis,
	}
}

func (v *vhost) viewQuota() QuotaView {
	view := v.viewUsage()
	//fsm:unordered a sum does not depend on the order
	for _, q := range v.queues {
		view.Postponed += q.postponed()
	}
	//fsm:unordered a sum does not depend on the order
	for _, x := range v.exchanges {
		view.Postponed += x.postponed()
	}
	return view
}

// PostponedReason says what is to happen to a postponed message. It is "due" for a message that
// leaves a delayed exchange, the reason in x-death for a dead letter, and "" if the message is not
// postponed.
func (m *MessageView) PostponedReason() string {
	if !m.Delayed {
		return ""
	}
	why := postponement(m.Delay.Postponed)
	if why == postponedDue {
		return "due"
	}
	return why.reason()
}
