package http

import (
	nethttp "net/http"
	"strconv"

	"github.com/triagemq/triagemq/broker/cron"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file reports the warnings that package cron has about a schedule's expression.

func cronWarningsOf(warnings []cron.Warning) []schema.CronWarning {
	list := []schema.CronWarning{}
	for _, w := range warnings {
		spellings := []schema.CronSpelling{}
		for _, s := range w.Spellings {
			spellings = append(spellings, schema.CronSpelling{Cron: s.Expression, Meaning: s.Meaning})
		}
		list = append(list, schema.CronWarning{Code: w.Code, Text: w.Text, Spellings: spellings})
	}
	return list
}

// respondScheduleSaved responds like respondPut, and adds the warnings. A response with status 204
// has no body, so they are also in Warning headers, in the form that Kubernetes' API uses.
func respondScheduleSaved(existed bool, warnings []cron.Warning) (response, error) {
	if len(warnings) == 0 {
		return respondPut(existed)
	}
	reply := response{status: nethttp.StatusNoContent, header: nethttp.Header{}}
	if !existed {
		body := appendJSON(nil, objectOf(schema.ScheduleWarnings{Warnings: cronWarningsOf(warnings)}))
		reply = response{status: nethttp.StatusCreated, header: jsonHeader(), encoded: append(body, '\n')}
	}
	for _, w := range warnings {
		reply.header.Add("Warning", "299 - "+strconv.Quote(w.String()))
	}
	return reply, nil
}
