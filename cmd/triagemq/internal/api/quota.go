package api

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// These are the names of the quotas of a virtual host.
const (
	QuotaBytes         = command.QuotaBytes
	QuotaMessages      = command.QuotaMessages
	QuotaPublishRate   = command.QuotaPublishRate
	QuotaMetadataBytes = command.QuotaMetadataBytes
)

// QuotaNames lists the quotas in the order in which the CLI shows them.
var QuotaNames = []string{QuotaBytes, QuotaMessages, QuotaPublishRate, QuotaMetadataBytes}

// QuotaLevel is the feature level from which a cluster can have quotas.
const QuotaLevel = feature.Level5

// These are the states of a quota that need attention. The node decides which one applies.
const (
	QuotaWarning = "warning"
	QuotaReached = "reached"
)

// VHostUsage is an element of GET /api/vhost-usage.
type VHostUsage = schema.VHostUsage

// QuotaUse compares what a virtual host uses with one of its quotas.
type QuotaUse = schema.QuotaUse
