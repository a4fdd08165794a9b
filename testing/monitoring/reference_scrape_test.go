package monitoring

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/testing/harness"
)

const (
	summaryPath   = "/metrics"
	perObjectPath = "/metrics/per-object"

	rabbitPrefix   = "rabbitmq_"
	detailedPrefix = "rabbitmq_detailed_"
)

// metric is what a scrape says about a metric, without its values. A total over all queues and the
// per-queue metric of the same name are two metrics.
type metric struct {
	name, kind, help string
	labels           string // sorted, and separated by ", "
}

// roles is a set of the roles that nodes have.
type roles int

const (
	leader roles = 1 << iota
	follower
	standby
)

// origin says where a metric was found.
type origin struct {
	roles   roles
	sources []string // paths, and families of /metrics/detailed
}

// catalog holds the metrics of a cluster.
type catalog map[metric]origin

// scrapeCluster scrapes every endpoint and family of every node. It returns an error if the result
// would depend on timing, so the caller should try again.
func scrapeCluster(ctx context.Context, c *harness.Cluster, families []string) (catalog, error) {
	before, err := c.Nodes[0].Status(ctx)
	if err != nil {
		return nil, err
	}
	found := catalog{}
	for _, n := range c.Nodes {
		role := follower
		if n.Name == before.Leader {
			role = leader
		} else if n.Site == harness.West {
			role = standby
		}
		if err := found.addNode(ctx, n, role, families); err != nil {
			return nil, fmt.Errorf("%s: %w", n.Name, err)
		}
	}
	after, err := c.Nodes[0].Status(ctx)
	if err != nil {
		return nil, err
	}
	if before.Leader == "" || after.Leader != before.Leader || after.Term != before.Term {
		return nil, errors.New("there was an election during the scrapes")
	}
	return found, nil
}

func (c catalog) addNode(ctx context.Context, n *harness.Node, role roles, families []string) error {
	for _, source := range append([]string{summaryPath, perObjectPath}, families...) {
		text, err := scrape(ctx, n, source)
		if err != nil {
			return err
		}
		if source == summaryPath {
			if err := checkSettled(text, role); err != nil {
				return err
			}
		}
		for _, m := range parseScrape(text) {
			o := c[m]
			o.roles |= role
			if !slices.Contains(o.sources, source) {
				o.sources = append(o.sources, source)
			}
			c[m] = o
		}
	}
	return nil
}

// scrape returns the response of a path, or of a family of /metrics/detailed.
func scrape(ctx context.Context, n *harness.Node, source string) (string, error) {
	path := source
	if !strings.HasPrefix(source, "/") {
		path = "/metrics/detailed?family=" + source
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+path, nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s = %s: %s", path, response.Status, body)
	}
	return string(body), err
}

var (
	// The text format has a metric's help, its type and its first series on consecutive lines. All
	// series of a metric have the same labels.
	metricLines = regexp.MustCompile(`(?m)^# HELP (\w+) ?(.*)\n# TYPE \w+ (\w+)\n(.*)`)
	labelPair   = regexp.MustCompile(`(\w+)="(?:[^"\\]|\\.)*"`)
)

// parseScrape returns the metrics of a response, without those of the Go runtime and the process.
// It gives each rabbitmq_detailed_ metric the name of its twin.
func parseScrape(text string) (all []metric) {
	for _, match := range metricLines.FindAllStringSubmatch(text, -1) {
		m := metric{name: match[1], help: match[2], kind: match[3]}
		if strings.HasPrefix(m.name, "go_") || strings.HasPrefix(m.name, "process_") {
			continue
		}
		m.name = strings.Replace(m.name, detailedPrefix, rabbitPrefix, 1)
		var labels []string
		for _, pair := range labelPair.FindAllStringSubmatch(match[4], -1) {
			if pair[1] != "le" { // the bucket of a histogram
				labels = append(labels, pair[1])
			}
		}
		slices.Sort(labels)
		m.labels = strings.Join(labels, ", ")
		all = append(all, m)
	}
	return all
}
