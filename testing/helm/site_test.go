package helm

import (
	"strings"
	"testing"
)

func TestStandbySite(t *testing.T) {
	t.Parallel()
	for _, replicas := range []string{"1", "3"} {
		all := render(t, image, "--set=replicas="+replicas, values(t, `
site: {name: west, standby: true, join: ["east.example:7946"]}
config: {standby-log-size: 8GiB, zone: a}
networkPolicy: {otherSite: [{ipBlock: {cidr: 10.1.0.0/16}}], egress: {restricted: true}}
`))
		pod := newKubelet(t, all).prepare("StatefulSet/triagemq", "triagemq-0")
		c := pod.config(t)
		check(t, "Site", c.Site, "west")
		check(t, "Zone", c.Zone, "a")
		check(t, "StandbyLogSize", c.StandbyLogSize, 8<<30)
		check(t, "Join", strings.Join(c.Join, " "), "triagemq-nodes:7946 east.example:7946")
		check(t, "BootstrapExpect", c.BootstrapExpect, 1) // With Join, it forms no cluster.
		check(t, "the readiness probe", str(pod.spec, "readinessProbe.httpGet.path"), "/readyz?standby=ok")
		policy := all["NetworkPolicy/triagemq"]
		check(t, "the other site's way in", str(policy, "spec.ingress.1.from.1.ipBlock.cidr"), "10.1.0.0/16")
		check(t, "the way to the other site", str(policy, "spec.egress.0.to.1.ipBlock.cidr"), "10.1.0.0/16")
	}
}
