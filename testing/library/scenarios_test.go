package library

import "testing"

// TestScenarios runs the scenarios that can share one node.
func TestScenarios(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	forEachLanguage(t, func(t *testing.T, l language) {
		for name, scenario := range map[string]func(*scene){
			"envelope":          envelope,
			"invalid-jobs":      invalidJobs,
			"full-queue":        fullQueue,
			"plain-options":     plainOptions,
			"run-later":         runLater,
			"idempotency-key":   idempotencyKey,
			"unique-key":        uniqueKey,
			"debounce":          debounce,
			"batch":             batch,
			"wrong-password":    wrongPassword,
			"deleted-queue":     deletedQueue,
			"unknown-type":      unknownType,
			"bad-body":          badBody,
			"error-with-trace":  errorWithTrace,
			"cancellation":      cancellation,
			"drain":             drain,
			"steps-at-shutdown": stepsAtShutdown,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				scenario(newScene(t, l, n))
			})
		}
		// In these scenarios, each library takes over the jobs of each library, including its own.
		for name, scenario := range map[string]func(*scene, language){"result": result, "steps-after-kill": stepsAfterKill} {
			for _, other := range languages {
				t.Run(name+"-in-"+other.name, func(t *testing.T) {
					t.Parallel()
					scenario(newScene(t, l, n), other)
				})
			}
		}
	})
}
