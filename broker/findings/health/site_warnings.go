package health

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/broker/replicated"
)

// These are the codes of the warnings about sites.
const (
	WarnSuperseded         WarningCode = "superseded" // another site was promoted
	WarnFenced             WarningCode = "fenced"     // an operator has raised a fence
	WarnStandbyNoContact   WarningCode = "standby_no_contact"
	WarnStandbyUnreachable WarningCode = "standby_unreachable"
	WarnStandbyLag         WarningCode = "standby_lag"
	WarnStandbyAlarm       WarningCode = "standby_alarm"
	WarnVotesDivided       WarningCode = "votes_divided"
	WarnSiteMismatch       WarningCode = "site_mismatch"
)

// These are the codes of ClusterStatus.Notices.
const (
	NoticeSwitching    WarningCode = "switching"
	NoticeSwitchUndone WarningCode = "switch_undone"
	NoticeSiteFlag     WarningCode = "site_flag"
	NoticeStandbyLevel WarningCode = "standby_holds_level"
	NoticeSnapshots    WarningCode = "standby_snapshots"
	// NoticeNoStandby appears only in StandbyProblems, because most clusters want no standby.
	NoticeNoStandby WarningCode = "no_standby"
)

const (
	// StandbyLagWarning is the lag, or the time without contact, from which a standby is reported.
	// It is longer than an election.
	StandbyLagWarning = 10 * time.Second
	// SwitchUndoneNotice is how long a switch that was undone is reported.
	SwitchUndoneNotice = time.Hour
	// SnapshotsNotice is the number of snapshots per hour from which a standby is reported. One is
	// normal when it joins or returns.
	SnapshotsNotice = 3
)

func newWarning(code WarningCode, node, format string, args ...any) Warning {
	a := adviceFor[code]
	return Warning{
		Code: code, Node: node, Text: fmt.Sprintf(format, args...), Means: a.impact, Do: a.remedy,
		Docs: Docs(string(code)),
	}
}

// isStrandedStandby reports whether the node that was asked is a standby that cannot reach the
// active site. It cannot tell a broken link from a lost site, so it does not judge the voters.
func (c *ClusterStatus) isStrandedStandby() bool {
	return c.Own().IsStandby() && c.Leader == "" && c.Quorum.Reachable < c.Quorum.Needed
}

// isStuckBetweenSites reports whether a switch has left the votes in two sites, and too few of them
// can be reached. Neither site serves then, so the usual advice about standbys does not hold.
func (c *ClusterStatus) isStuckBetweenSites() bool {
	sites := VotingSites(c.Nodes)
	if len(sites) < 2 || c.Quorum.Reachable >= c.Quorum.Needed || c.Fence != nil {
		return false
	}
	for _, site := range sites {
		others := slices.DeleteFunc(slices.Clone(c.Nodes), func(s NodeStatus) bool { return !s.Voter || s.Site == site })
		if c.Quorum.Voters-len(others) >= c.Quorum.Needed {
			return false // That site may be serving.
		}
	}
	return true
}

func (c *ClusterStatus) addStuckWarning() {
	w := newWarning(WarnNoQuorum, "", "a switch has divided the votes between the sites %s, and only %d of %d "+
		"voters are reachable from %s",
		strings.Join(VotingSites(c.Nodes), " and "), c.Quorum.Reachable, c.Quorum.Voters, c.Asked)
	w.Means = "neither site can serve clients without the other. Confirmed messages are safe"
	w.Do = "restore the link between the sites, or start the missing voters, and the switch then finishes or is " +
		"undone. If the other site is lost, run triagemq standby promote against this one"
	c.Warnings = append(c.Warnings, w)
}

func (c *ClusterStatus) addFenceWarning() {
	raised := time.UnixMilli(c.Fence.AtMillis).UTC().Format(time.DateTime)
	if successor := c.Successor(); successor != nil {
		c.warn(WarnSuperseded, "", "the cluster in the site %s is fenced, because the site %s was promoted at %s UTC",
			c.Own().Site, successor.Site, raised)
		return
	}
	c.warn(WarnFenced, "", "an operator fenced the cluster at %s UTC", raised)
}

// addStandbyWarnings reports what keeps a standby from following the active site. None of it
// affects that site's clients.
func (c *ClusterStatus) addStandbyWarnings(s *NodeStatus) {
	switch {
	case c.Fence != nil, c.isStuckBetweenSites(): // There is no leader to follow.
	case s.State == "unreachable":
		c.warn(WarnStandbyUnreachable, s.ID, "the standby %s is unreachable from %s%s", s.ID, c.Asked, lagText(s.Lag))
	case s.State == "candidate" && (c.isStrandedStandby() || !IsRecent(s.LeaderContactMillis)):
		c.warn(WarnStandbyNoContact, s.ID, "the standby %s has had no contact with a leader in the site %s %s",
			s.ID, c.ActiveSite, silenceText(s.LeaderContactMillis))
	case s.NoRoom != "":
		c.warn(WarnStandbyLag, s.ID, "the standby %s cannot catch up: %s", s.ID, s.NoRoom)
	case s.Lag != nil && s.Lag.NeedsSnapshot:
		c.warn(WarnStandbyLag, s.ID, "the standby %s is catching up from a snapshot%s", s.ID, lagText(s.Lag))
	case s.Lag != nil && s.Lag.Millis >= StandbyLagWarning.Milliseconds():
		c.warn(WarnStandbyLag, s.ID, "the standby %s is not keeping up%s", s.ID, lagText(s.Lag))
	}
	if len(s.Alarms) > 0 {
		c.warn(WarnStandbyAlarm, s.ID, "the standby %s has an alarm: %s", s.ID, s.alarmReason())
	}
}

// IsRecent reports whether a standby's last contact with a leader is too recent for a warning. The
// age is nil if there has been no contact.
func IsRecent(ageMillis *int64) bool {
	return ageMillis != nil && *ageMillis < StandbyLagWarning.Milliseconds()
}

func silenceText(ageMillis *int64) string {
	if ageMillis == nil {
		return "since it started"
	}
	return "for " + phrase.Duration(time.Duration(*ageMillis)*time.Millisecond)
}

func lagText(lag *StandbyLag) string {
	if lag == nil || lag.Millis < time.Second.Milliseconds() {
		return ""
	}
	age := time.Duration(lag.Millis) * time.Millisecond
	return fmt.Sprintf("; it is %s and %s behind", phrase.Duration(age), phrase.Size(lag.Bytes))
}

func (c *ClusterStatus) checkVotesDivided() {
	sites := VotingSites(c.Nodes)
	if len(sites) > 1 && c.Switch == nil && c.Fence == nil && !c.isStuckBetweenSites() {
		c.warn(WarnVotesDivided, "", "the votes are divided between the sites %s, although only %s is active",
			strings.Join(sites, " and "), c.ActiveSite)
	}
}

func (c *ClusterStatus) checkSiteFlags() {
	for i := range c.Nodes {
		if s := &c.Nodes[i]; c.hasSiteMismatch(s) {
			c.warn(WarnSiteMismatch, s.ID, "%s was started with --site %s, but it is recorded in the active site %s",
				s.ID, s.SiteFlag, s.Site)
		}
	}
}

// hasSiteMismatch reports whether s serves clients, but a new node with its flags would not. That
// is not the case while the voters of the default site are being given a new name one at a time.
func (c *ClusterStatus) hasSiteMismatch(s *NodeStatus) bool {
	if s.SiteFlag == "" || s.IsStandby() || c.Fence != nil {
		return false
	}
	contradicts := func(other NodeStatus) bool {
		return other.Site == s.SiteFlag || other.Site == s.Site && other.SiteFlag != "" && other.SiteFlag != s.SiteFlag
	}
	return s.Site != replicated.DefaultSite || slices.ContainsFunc(c.Nodes, contradicts)
}

// addNotices derives Notices from Nodes and the SiteState.
func (c *ClusterStatus) addNotices(now time.Time) {
	if c.Fence != nil || c.isStuckBetweenSites() {
		return
	}
	last := c.LastSwitch
	switch {
	case c.Switch != nil && c.Switch.Draining:
		c.notice(NoticeSwitching, "", "a switch to the site %s is waiting for consumers to finish their messages",
			c.Switch.To)
	case c.Switch != nil:
		c.notice(NoticeSwitching, "", "a switch to the site %s is moving the votes", c.Switch.To)
	case last != nil && last.Error != "" && now.Sub(time.UnixMilli(last.AtMillis)) < SwitchUndoneNotice:
		c.notice(NoticeSwitchUndone, "", "the switch to the site %s was undone: %s", last.To, last.Error)
	}
	level := c.levelWithoutStandbys()
	for _, s := range c.Nodes {
		if s.SiteFlag != "" && !c.hasSiteMismatch(&s) {
			c.notice(NoticeSiteFlag, s.ID, "%s was started with --site %s, but it is recorded in the site %s",
				s.ID, s.SiteFlag, s.Site)
		}
		if s.Lag != nil && s.Lag.RecentSnapshots >= SnapshotsNotice {
			c.notice(NoticeSnapshots, s.ID, "the standby %s has needed %d snapshots in the last hour",
				s.ID, s.Lag.RecentSnapshots)
		}
		if s.IsStandby() && s.Supported != 0 && s.Supported < level && c.FeatureLevel < level {
			c.notice(NoticeStandbyLevel, s.ID,
				"the standby %s supports feature level %d, but the active site supports %d",
				s.ID, s.Supported, level)
		}
	}
}

func (c *ClusterStatus) notice(code WarningCode, node, format string, args ...any) {
	c.Notices = append(c.Notices, newWarning(code, node, format, args...))
}

// levelWithoutStandbys returns the feature level that the active site could reach by itself.
func (c *ClusterStatus) levelWithoutStandbys() uint32 {
	level := uint32(math.MaxUint32)
	if c.FeatureLevelMax != 0 {
		level = c.FeatureLevelMax
	}
	for _, s := range c.Nodes {
		if !s.IsStandby() {
			level = min(level, s.Supported)
		}
	}
	return level
}

// StandbyProblems lists the warnings and notices of an assessed status, and the lack of a standby.
func StandbyProblems(c *ClusterStatus) []Warning {
	return slices.Concat(c.Warnings, c.Notices, c.missingStandby())
}

// missingStandby returns a notice if the cluster has no standby.
func (c *ClusterStatus) missingStandby() []Warning {
	if len(c.Nodes) == 0 || c.Fence != nil || slices.ContainsFunc(c.Nodes, NodeStatus.IsStandby) {
		return nil
	}
	w := newWarning(NoticeNoStandby, "", "the cluster has no standby site")
	if len(c.Forks) > 0 {
		w.Do = fmt.Sprintf("when the site %s is back, copy the messages that only it has with triagemq standby copy, "+
			"and then run triagemq standby rejoin against one of its nodes. If it is lost permanently, %s",
			c.Forks[len(c.Forks)-1].Site, w.Do)
	}
	return []Warning{w}
}
