package checker

import (
	"strings"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// roleChecker checks that a standby confirms no publish and has no vote. It takes the roles of the
// sites from the operations of the run, and not from what the nodes say about themselves.
//
// A site is certainly a standby from the moment at which a switch away from it is known to have
// finished, until the next switch to it is invoked. The first confirm of the new site shows that
// the switch has finished, so the check also finds two sites that accept publishes at once. Only a
// publish that was both invoked and confirmed within that time counts.
//
// Votes may be anywhere from the invocation of a switch or a promotion until the sites have
// settled. The run fails if they never do.
type roleChecker struct {
	findings
	header     *history.Header
	operations openOperations
	// standbySince has the event since which a site is certainly a standby, if it is one.
	standbySince map[string]uint64
	switching    *history.Event // the invocation of the switch in progress, or nil
	// votingSite must have had all votes since the event votingSince. It is empty while they move.
	votingSite  string
	votingSince uint64

	confirms, polls, finished, undone int
}

func newRoleChecker(h *history.Header) *roleChecker {
	return &roleChecker{
		findings: newFindings("roles", ""), header: h,
		standbySince: map[string]uint64{history.West: 0}, votingSite: history.East,
	}
}

// Observe implements Checker.
func (c *roleChecker) Observe(e *history.Event) {
	invoked := c.operations.observe(e).index
	switch {
	case (e.F == "publish" || e.F == "fill") && e.Type == history.OK:
		c.observeConfirm(e, invoked)
	case e.F == "votes" && e.Type == history.OK:
		c.observeVotes(e, invoked)
	case e.F == "switch":
		c.observeSwitch(e)
	case e.F == "promote" && e.Type == history.Invoke: // fenceChecker watches the old site.
		delete(c.standbySince, e.Value.Key)
		c.votingSite = ""
	case e.F == "settled":
		c.votingSite, c.votingSince = e.Value.Key, e.Index
		c.markStandby(otherSite(e.Value.Key), e.Index)
	}
}

func (c *roleChecker) observeConfirm(e *history.Event, invoked uint64) {
	site := c.header.SiteOf(e.Node)
	if site == "" {
		return // The client has chosen a node itself.
	}
	c.confirms++
	since, isStandby := c.standbySince[site]
	if isStandby && invoked > since {
		anomaly := Anomaly{Kind: Misrouted, ID: e.Value.ID, Index: e.Index}
		c.addAnomaly(anomaly, "of the workload %s was confirmed by the standby %s", e.Workload, e.Node)
	}
	if c.switching != nil && c.switching.Value.Key == site && invoked > c.switching.Index {
		c.markStandby(otherSite(site), e.Index)
	}
}

func (c *roleChecker) observeVotes(e *history.Event, invoked uint64) {
	if c.votingSite == "" || invoked < c.votingSince {
		return
	}
	c.polls++
	for voter := range strings.SplitSeq(e.Value.Text, ",") {
		if c.header.SiteOf(voter) == otherSite(c.votingSite) {
			c.addAnomaly(Anomaly{Kind: Misvoted, Index: e.Index},
				"the standby %s has a vote outside a switch; the leader %s lists the voters %s",
				voter, e.Node, e.Value.Text)
			return
		}
	}
}

func (c *roleChecker) observeSwitch(e *history.Event) {
	site := e.Value.Key
	c.switching = nil
	switch e.Type {
	case history.Invoke:
		invocation := *e
		c.switching, c.votingSite = &invocation, ""
		delete(c.standbySince, site)
	case history.OK:
		c.finished++
		c.markStandby(otherSite(site), e.Index)
	case history.Fail:
		c.undone++
		c.markStandby(site, e.Index)
	}
}

func (c *roleChecker) markStandby(site string, index uint64) {
	if _, isKnown := c.standbySince[site]; !isKnown {
		c.standbySince[site] = index
	}
}

func otherSite(site string) string {
	if site == history.East {
		return history.West
	}
	return history.East
}

// Finish implements Checker.
func (c *roleChecker) Finish() Result {
	if c.polls == 0 {
		c.markUnknown("no leader reported the voters")
	}
	return c.result("%d confirms and %d lists of voters checked; %d switches finished, %d undone",
		c.confirms, c.polls, c.finished, c.undone)
}
