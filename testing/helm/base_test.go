package helm

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// TestChartAgreesWithBase checks that the chart's defaults describe the same cluster as the
// Kustomize base. They may differ only in labels, and in how a node gets its settings.
func TestChartAgreesWithBase(t *testing.T) {
	t.Parallel()
	base := decode(t, offline(t).run("kubectl", "kustomize", operations+"kubernetes"))
	release := render(t, image, "--set=serviceAccount.create=false")
	compare(t, "the settings of a node", settingsOf(t, release), settingsOf(t, base))

	delete(release, "ConfigMap/triagemq")
	template := at(release["StatefulSet/triagemq"], "spec.template")
	delete(fields(template, "metadata"), "annotations")
	removeNamed(fields(template, "spec"), "volumes", "config")
	removeNamed(fields(template, "spec.containers.0"), "volumeMounts", "config")
	for _, all := range []objects{base, release} {
		for _, field := range []string{"args", "image", "imagePullPolicy"} {
			delete(fields(all["StatefulSet/triagemq"], "spec.template.spec.containers.0"), field)
		}
	}

	check(t, "the objects", namesOf(release), namesOf(base))
	for name := range base {
		compare(t, name, withBaseLabels(at(release[name], "spec")), at(base[name], "spec"))
	}
}

// compare reports the first difference between the chart and the base.
func compare(t *testing.T, what string, inChart, inBase any) {
	t.Helper()
	got, want := strings.Split(canonical(t, inChart), "\n"), strings.Split(canonical(t, inBase), "\n")
	// The last line is empty, so a longer text differs at the end of the shorter one.
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			before := strings.Join(got[max(0, i-3):i], "\n")
			t.Errorf("%s: after\n%s\nthe chart has %q, and the base has %q", what, before, got[i], want[i])
			return
		}
	}
}

// settingsOf returns the effective settings of the first node, without their temporary directories.
func settingsOf(t *testing.T, all objects) []any {
	config := newKubelet(t, all).prepare("StatefulSet/triagemq", "triagemq-0").config(t)
	config.DataDir = config.DataDir[strings.LastIndex(config.DataDir, "/"):]
	config.ClusterSecretFile = ""
	return config.Settings()
}

func namesOf(all objects) string { return strings.Join(slices.Sorted(maps.Keys(all)), " ") }

func removeNamed(parent map[string]any, key, name string) {
	parent[key] = slices.DeleteFunc(list(parent, key), func(item any) bool { return at(item, "name") == name })
}

// withBaseLabels replaces the labels that select the chart's pods with those of the base.
func withBaseLabels(value any) any {
	switch v := value.(type) {
	case map[string]any:
		selector := map[string]any{"app.kubernetes.io/name": "triagemq", "app.kubernetes.io/instance": "triagemq"}
		if maps.Equal(v, selector) {
			return map[string]any{"app": "triagemq"}
		}
		for key := range v {
			v[key] = withBaseLabels(v[key])
		}
	case []any:
		for i := range v {
			v[i] = withBaseLabels(v[i])
		}
	}
	return value
}
