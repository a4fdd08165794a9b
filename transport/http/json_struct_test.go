package http

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/transport/http/schema"
)

func TestObjectOf(t *testing.T) {
	type inner struct {
		N int `json:"n"`
	}
	type sample struct {
		Text   string     `json:"text"`
		Limit  int64      `json:"limit" api:"null"`
		At     time.Time  `json:"at"`
		Exact  *time.Time `json:"exact" api:"millis"`
		Inner  *inner     `json:"inner,omitempty"`
		Labels []string   `json:"labels,omitempty"`
	}
	at := time.Date(2020, 1, 2, 3, 4, 5, 600e6, time.UTC)
	full := objectOf(sample{Text: "<a>", Limit: 7, At: at, Exact: &at, Inner: &inner{1}, Labels: []string{}})
	for want, o := range map[string]object{
		`{"text":"","limit":null,"at":"2020-01-02T03:04:05Z","exact":null}`: objectOf(sample{At: at}),
		`{"text":"<a>","limit":7,"at":"2020-01-02T03:04:05Z","exact":"2020-01-02T03:04:05.600Z",` +
			`"inner":{"n":1},"labels":[]}`: full,
		`{"inner":{"n":1}}`: full.pick([]string{"inner.n"}),
	} {
		if got := string(o.appendJSON(nil)); got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}

func BenchmarkObjectOf(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		objectOf(schema.Connection{})
	}
}
