package broker

import "github.com/triagemq/triagemq/broker/findings/health"

// These types describe the status of a cluster. Package health defines and documents them.
type (
	ClusterStatus = health.ClusterStatus
	NodeStatus    = health.NodeStatus
	QuorumStatus  = health.QuorumStatus
	DigestStatus  = health.DigestStatus
	DigestVerdict = health.DigestVerdict
	Role          = health.Role
	SiteState     = health.SiteState
	StandbyLag    = health.StandbyLag
	Warning       = health.Warning
	WarningCode   = health.WarningCode
)

// These are the roles of members.
const (
	RoleVoter   = health.RoleVoter
	RoleSpare   = health.RoleSpare
	RoleStandby = health.RoleStandby
)

// These are the results of a digest comparison.
const (
	DigestsEqual     = health.DigestsEqual
	DigestsPending   = health.DigestsPending
	DigestsDifferent = health.DigestsDifferent
	DigestsNone      = health.DigestsNone
)

// These are the codes of warnings and notices.
const (
	WarnDiverged           = health.WarnDiverged
	WarnClaimed            = health.WarnClaimed
	WarnStarting           = health.WarnStarting
	WarnNoQuorum           = health.WarnNoQuorum
	WarnNoLeader           = health.WarnNoLeader
	WarnUnreachable        = health.WarnUnreachable
	WarnNoReserve          = health.WarnNoReserve
	WarnAlarm              = health.WarnAlarm
	WarnDamaged            = health.WarnDamaged
	WarnDamagedStream      = health.WarnDamagedStream
	WarnNoRoom             = health.WarnNoRoom
	WarnBehind             = health.WarnBehind
	WarnClock              = health.WarnClock
	WarnName               = health.WarnName
	WarnSuperseded         = health.WarnSuperseded
	WarnFenced             = health.WarnFenced
	WarnStandbyNoContact   = health.WarnStandbyNoContact
	WarnStandbyUnreachable = health.WarnStandbyUnreachable
	WarnStandbyLag         = health.WarnStandbyLag
	WarnStandbyAlarm       = health.WarnStandbyAlarm
	WarnVotesDivided       = health.WarnVotesDivided
	WarnSiteMismatch       = health.WarnSiteMismatch
	NoticeSwitching        = health.NoticeSwitching
	NoticeSwitchUndone     = health.NoticeSwitchUndone
	NoticeSiteFlag         = health.NoticeSiteFlag
	NoticeStandbyLevel     = health.NoticeStandbyLevel
	WarnClusterClock       = health.WarnClusterClock
	NoticeStreamsAhead     = health.NoticeStreamsAhead
	NoticeClockUnconfirmed = health.NoticeClockUnconfirmed
	NoticeSnapshots        = health.NoticeSnapshots
	NoticeNoStandby        = health.NoticeNoStandby
)

// VotingSites returns the sites that have voters, sorted by name.
func VotingSites(nodes []NodeStatus) []string { return health.VotingSites(nodes) }
