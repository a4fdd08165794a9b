package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/oauth"
)

// issuerOutageMin is how long fetches must fail before they are reported, if the node has keys.
const issuerOutageMin = time.Minute

// checkIssuers reports token issuers that a node cannot reach, and settings that differ.
func checkIssuers(r *round, nodes []broker.NodeDetails) {
	settings := map[string][]string{}
	for _, n := range nodes {
		if !n.Running {
			continue
		}
		var names []string
		for _, issuer := range n.Issuers {
			checkIssuer(r, n.Name, issuer)
			names = append(names, fmt.Sprintf("%s (settings %s)", issuer.Issuer, issuer.Settings))
		}
		slices.Sort(names)
		text := cmp.Or(strings.Join(names, " and "), "none")
		settings[text] = append(settings[text], n.Name)
	}
	if len(settings) < 2 {
		return
	}
	f := &Finding{Code: IssuersDiffer, Severity: Warning, Object: nodeObject(""), Label: "token issuers"}
	f.MonitorsOnly = true
	r.add(f, func(d *Description) {
		d.Summary = "the nodes have different token issuers or settings: " + groupsText(settings)
		d.Impact = "a client that moves to another node may be refused, or may get other rights"
		d.advise("give all nodes the same --oauth flags and [[oauth]] tables, and restart them one at a time")
	})
}

func checkIssuer(r *round, node string, issuer oauth.Status) {
	since := time.UnixMilli(issuer.FailingSinceMillis)
	if issuer.Error == "" || issuer.HasKeys && r.now.Sub(since) < issuerOutageMin {
		return
	}
	f := &Finding{Code: IssuerUnreachable, Severity: Warning, Object: nodeObject(node), Part: issuer.Issuer}
	f.Label, f.Since, f.MonitorsOnly = "token issuer", since, true
	impact := "tokens with a known key still work on this node, but those with a new key are refused"
	if !issuer.HasKeys {
		f.Severity, impact = Critical, "this node cannot accept any token of this issuer"
	}
	r.add(f, func(d *Description) {
		d.summarize("node %s cannot fetch the keys of the token issuer %s: %s", node, issuer.Issuer, issuer.Error)
		d.Impact = impact
		d.advise("check the issuer, the network and the node's settings for it; the node keeps trying")
		d.fact("issuer", issuer.Issuer)
	})
}
