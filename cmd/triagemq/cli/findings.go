package cli

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file reads the findings of a node. The rules are in package broker/findings.

// finding is an element of GET /api/findings.
type finding struct {
	schema.Finding
	Evidence json.RawMessage `json:"evidence"` // keeps the order of the facts, and large numbers
}

// isProblem reports whether a severity asks for action. A finding that does not is a note.
func isProblem(severity string) bool { return severity != findings.Info.String() }

// repeats reports whether the finding is the given warning of the cluster status.
func (f *finding) repeats(w api.Warning) bool { return f.Code == string(w.Code) && f.Name == w.Node }

// findingsTimeout limits the request that lists all findings.
const findingsTimeout = 2 * time.Minute

// getFindings returns the findings at a path. It decodes them one by one, because the response can
// be larger than the client's limit for other responses.
func getFindings(ctx context.Context, c *api.Client, path string) ([]finding, error) {
	ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
	defer cancel()
	r, err := c.Do(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	decoder := json.NewDecoder(r.Body)
	opening, err := decoder.Token()
	if err != nil || opening != json.Delim('[') {
		return nil, errors.Join(errors.New(c.BaseURL()+path+": the response is not a JSON array"), err)
	}
	var all []finding
	for decoder.More() {
		var f finding
		err := decoder.Decode(&f)
		if err != nil {
			return nil, err
		}
		all = append(all, f)
	}
	_, err = decoder.Token() // the closing bracket, which a truncated response lacks
	return all, err
}

// findingsAbout returns the findings about one object. They only add to its description, so a
// failed request is a warning, and an older node has none.
func (cmd *apiCommand) findingsAbout(kind findings.Kind, vhost, name string) []finding {
	query := url.Values{"kind": {string(kind)}, "name": {name}}
	found, err := getFindings(cmd.in.Context, cmd.Client, api.Path("findings", vhost)+"?"+query.Encode())
	if err != nil && !isNotFound(err) {
		cmd.in.warn("cannot list the findings: " + output.OneLine(err.Error(), 500))
	}
	return found
}

// findingPage holds the most severe findings, and the counts of all.
type findingPage struct {
	Items  []finding
	Counts []schema.FindingCount
	Total  int `json:"filtered_count"`
}

// getFindingPage returns the first findings of a virtual host, or of all if vhost is empty.
func getFindingPage(ctx context.Context, c *api.Client, vhost string, size int) (page findingPage, err error) {
	err = c.Get(ctx, api.ListPath("findings", vhost)+"?page=1&page_size="+strconv.Itoa(size), &page)
	return page, err
}

// getFindingRows is like getFindingPage for all virtual hosts, but leaves out the findings that
// others stand for. An older node refuses that parameter, and is asked for all findings.
func getFindingRows(ctx context.Context, c *api.Client, size int) (page findingPage, err error) {
	err = c.Get(ctx, api.Path("findings")+"?folded=true&page=1&page_size="+strconv.Itoa(size), &page)
	if refusal, ok := errors.AsType[*api.ResponseError](err); ok && refusal.Status == http.StatusBadRequest {
		return getFindingPage(ctx, c, "", size)
	}
	return page, err
}

// isShownElsewhere reports whether the node has put the finding into the row of another one.
func (f *finding) isShownElsewhere() bool { return f.IsCause || f.Fold != nil && f.Fold.Index > 0 }

// headline returns the row of a finding as one line.
func (f *finding) headline() string {
	switch {
	case f.Fold != nil && f.Fold.Count > len(f.Fold.Names) && len(f.Fold.Names) >= foldNamesShown:
		return f.Fold.Summary + ": " + strings.Join(f.Fold.Names[:foldNamesShown], ", ") + " and others"
	case f.Fold != nil:
		return f.Fold.Summary + ": " + strings.Join(f.Fold.Names, ", ")
	case f.Cause != nil:
		return f.Summary + ". Cause: " + f.Cause.Summary
	}
	return f.Summary
}

// foldNamesShown is the number of names that a node sends for a fold of many objects.
const foldNamesShown = 10

func (p *findingPage) problems() (n int) {
	for _, c := range p.Counts {
		if isProblem(c.Severity) {
			n += c.Count
		}
	}
	return n
}

// errNoFindings means that only nodes of an older version have responded.
var errNoFindings = errors.New("the node runs a version before 0.5.0, which reports only the warnings about the " +
	"cluster. To check its queues, upgrade it, or use the triagemq command of its version")

// askNewerNode calls ask for the selected node. During an upgrade, that node may not know the route
// yet, and askNewerNode then tries the client's other URLs.
func askNewerNode(c *api.Client, ask func(node *api.Client) error) error {
	err := ask(c)
	if !isNotFound(err) {
		return err
	}
	for _, other := range c.URLs {
		if other != c.BaseURL() && ask(c.WithURLs([]string{other})) == nil {
			return nil
		}
	}
	return errNoFindings
}
