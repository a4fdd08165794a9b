package sigv4

import (
	"net/http/httptest"
	"testing"
)

func TestNormalize(t *testing.T) {
	for sent, want := range map[string]string{
		"":              "",
		"/":             "/",
		"//":            "/",
		"/jobs/../":     "/",
		"/jobs":         "/jobs",
		"//jobs//":      "/jobs/",
		"/jobs/mail/..": "/jobs",
	} {
		r := httptest.NewRequest("POST", "http://mq.test"+sent, nil)
		if got := Normalize(r).URL.Path; got != want {
			t.Errorf("the path %q becomes %q, want %q", sent, got, want)
		}
	}
}
