package helm

import (
	"testing"
)

func TestPodSettings(t *testing.T) {
	t.Parallel()
	template := at(render(t, everything)["StatefulSet/mq"], "spec.template")
	check(t, "the selected label", fields(template, "metadata.labels")["app.kubernetes.io/name"], "triagemq")
	for path, want := range map[string]string{
		"topologySpreadConstraints.0.whenUnsatisfiable": "DoNotSchedule",
		"topologySpreadConstraints.0.minDomains":        "3",
		"terminationGracePeriodSeconds":                 "60",
		"dnsConfig.options.0.name":                      "ndots",
		"nodeSelector.disk":                             "nvme",
		"containers.1.name":                             "sidecar",
		"serviceAccountName":                            "broker",

		// The user's affinity is merged with that of the chart.
		"affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution.0.weight": "100",

		"affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution" +
			".nodeSelectorTerms.0.matchExpressions.0.key": "kubernetes.io/os",
	} {
		check(t, path, str(template, "spec."+path), want)
	}
}

// TestDefaultsCanBeRemoved covers a single machine, and platforms that assign the user ID.
func TestDefaultsCanBeRemoved(t *testing.T) {
	t.Parallel()
	all := render(t, image, "--set=spread.machines=none,spread.zones=none,podSecurityContext.runAsUser=null",
		"--set=networkPolicy.enabled=false,podDisruptionBudget.enabled=false,serviceAccount.create=false")
	for _, path := range []string{"affinity", "topologySpreadConstraints", "securityContext.runAsUser"} {
		check(t, path, str(all["StatefulSet/triagemq"], "spec.template.spec."+path), "")
	}
	check(t, "the objects", namesOf(all),
		"ConfigMap/triagemq Service/triagemq Service/triagemq-http Service/triagemq-nodes StatefulSet/triagemq")
}

func TestEgress(t *testing.T) {
	t.Parallel()
	// destinations returns the ports of the rules by their first address block.
	destinations := func(policy any) map[string]string {
		found := map[string]string{}
		for _, rule := range list(policy, "spec.egress") {
			found[str(rule, "to.0.ipBlock.cidr")] = column(list(rule, "ports"), "port")
		}
		return found
	}
	all := render(t, everything, "--set=restore.from=s3://backups/a")
	nodes, restore := destinations(all["NetworkPolicy/mq"]), destinations(all["NetworkPolicy/mq-restore"])
	check(t, "the ports of the issuers", nodes["192.0.2.1/32"], "8443 443 9443")
	check(t, "the ports of the API server", nodes["192.0.2.2/32"], "6443 443")
	check(t, "the ports of the storage", nodes["192.0.2.3/32"], "9000")
	check(t, "the ports of the extra rule", nodes["192.0.2.4/32"], "3128")
	check(t, "the ports of the storage for a restore", restore["192.0.2.3/32"], "9000")

	withRole := destinations(render(t, everything, "--set=s3.secretName=")["NetworkPolicy/mq"])
	check(t, "the ports of the storage with a role", withRole["192.0.2.3/32"], "443 9000")
}
