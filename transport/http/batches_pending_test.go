package http

import "testing"

func TestFindThePendingMembersOfABatch(t *testing.T) {
	s := startForBatches(t)
	delayed := publishBody("rows", `{"headers":{"x-batch":"b","x-delay":3600000}}`, "", "string")
	s.runSteps(t, []step{
		member("rows", "1", "b"), member("rows", "2", "other"), member("done", "3", "other"),
		publishRow("images", "4", `"x-batch":"b","x-run-in":3600000`),
		{"PUT", "exchanges/%2F/later", `{"type":"x-delayed-message","arguments":{"x-delayed-type":"fanout"}}`, 201, ""},
		{"POST", "exchanges/%2F/later/publish", delayed, 200, ""},
		{"GET", "batches/%2F/b/pending", "", 200, `{"items":[{"queue":"amq.delayed:later","ready":0,"running":0,"delayed":1},` +
			`{"queue":"images","ready":0,"running":0,"delayed":1},{"queue":"rows","ready":1,"running":0,"delayed":0}],"more":false}`},
		{"GET", "batches/%2F/b/pending?limit=1", "", 200, `"delayed":1}],"more":true}`},
		{"GET", "batches/%2F/b/pending?limt=1", "", 400, "unknown parameter"},
		{"GET", "batches/%2F/missing/pending", "", 404, "no batch"},
	})
	s.createUser(t, "reader", "management", "", "^rows$")
	s.runStepsAs(t, "reader", step{"GET", "batches/%2F/b/pending", "", 200, `{"items":[{"queue":"rows","ready":1,"running":0,"delayed":0}],"more":false}`})
}

func TestCancelThreeLevelsOfBatches(t *testing.T) {
	s := startForBatches(t)
	s.runSteps(t, []step{
		member("rows", "1", "inner"), member("images", "2", "inner"), member("rows", "3", "unrelated"),
		completionJob("inner", `,"x-batch":"middle"`), completionJob("middle", `,"x-batch":"outer"`), completionJob("outer", ""),
		{"POST", "batches/%2F/outer/cancel", "", 200, `{"canceled":1,"inner_count":2,"inner":["middle","inner"],`},
		member("rows", "4", "inner"),
		{"GET", "batches/%2F/inner", "", 200, `"canceled_by":"guest"`},
		{"GET", "batches/%2F/inner/pending", "", 200, `{"items":[],"more":false}`},
		{"GET", "batches/%2F/outer", "", 200, `"outcome":"incomplete"`},
		{"GET", "batches/%2F/unrelated", "", 200, `"pending":1`},
	})
}
