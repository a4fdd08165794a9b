package http

import (
	"errors"
	"net/url"
	"strings"

	"github.com/triagemq/triagemq/fsm/job"
)

// TraceURL is the template for the address of a trace's page, in a system such as Jaeger. The node
// only shows such addresses, and never calls them. TraceURL implements flag.Value.
type TraceURL string

const traceIDPlaceholder = "{trace_id}"

// Set checks and sets the template. An empty text turns the links off.
func (t *TraceURL) Set(text string) error {
	u, err := url.Parse(TraceURL(text).For(job.TraceID{1}))
	switch {
	case text == "":
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return errors.New("expected an http or https URL, such as https://jaeger.example.org/trace/" + traceIDPlaceholder)
	case u.User != nil:
		return errors.New("the URL must not contain a login, because every user who finds a job sees it")
	case !strings.Contains(text, traceIDPlaceholder):
		return errors.New("the URL must contain " + traceIDPlaceholder + ", which stands for the ID of the trace")
	}
	*t = TraceURL(text)
	return nil
}

// String returns the template.
func (t TraceURL) String() string { return string(t) }

// For returns the address of a trace. It returns "" if there is no template or no trace.
func (t TraceURL) For(id job.TraceID) string {
	if id == (job.TraceID{}) {
		return ""
	}
	return strings.ReplaceAll(string(t), traceIDPlaceholder, id.String())
}
